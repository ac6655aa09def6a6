// Sends each line of standard input in one send(), with a keyless record for each character, and
// prints the base offsets of the batches. The arguments are the bootstrap address and the topic.
const readline = require('node:readline')
const { Kafka, logLevel } = require('kafkajs')

async function main (bootstrap, topic) {
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ idempotent: true, allowAutoTopicCreation: false })
  await producer.connect()
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const reports = await producer.send({ topic, messages: [...line].map(value => ({ value })) })
    console.log(reports.map(report => report.baseOffset).join(' '))
  }
  await producer.disconnect()
}

main(...process.argv.slice(2))
