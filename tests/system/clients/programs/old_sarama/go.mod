module client

go 1.27

require github.com/Shopify/sarama v1.38.1
