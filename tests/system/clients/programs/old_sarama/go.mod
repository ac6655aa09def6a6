module client

go 1.24

require github.com/Shopify/sarama v1.38.1
