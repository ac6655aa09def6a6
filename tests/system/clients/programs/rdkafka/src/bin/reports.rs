// The Rust producer of fault_producers.py.

use rdkafka::message::{DeliveryResult, Message};
use rdkafka::producer::{BaseRecord, ProducerContext, ThreadedProducer};
use rdkafka::{ClientConfig, ClientContext};

const PARTITIONS: i32 = 3;

struct Reports;

impl ClientContext for Reports {}

fn value_of(message: &impl Message) -> &str {
    message.payload_view().unwrap().unwrap()
}

impl ProducerContext for Reports {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, _: ()) {
        match result {
            Ok(message) => println!("delivered {}", value_of(message)),
            Err((error, message)) => println!("failed {} {error}", value_of(message)),
        }
    }
}

fn main() {
    let topic = std::env::var("TOPIC").unwrap();
    let producer: ThreadedProducer<Reports> = ClientConfig::new()
        .set("bootstrap.servers", std::env::args().nth(1).unwrap())
        .set("client.id", &topic)
        .set("enable.idempotence", "true")
        .create_with_context(Reports)
        .unwrap();
    println!("ready");
    for line in std::io::stdin().lines().map_while(Result::ok) {
        for value in line.split(' ') {
            let partition = value.parse::<i32>().unwrap() % PARTITIONS;
            let record = BaseRecord::<(), str>::to(&topic).partition(partition).payload(value);
            if let Err((error, _)) = producer.send(record) {
                println!("failed {value} {error}");
            }
        }
        println!("ready");
    }
}
