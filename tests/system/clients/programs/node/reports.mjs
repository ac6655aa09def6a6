// The JavaScript producers of fault_producers.py. The first argument names the library.

import { createInterface } from 'node:readline'

const PARTITIONS = 3
const topic = process.env.TOPIC
const brokers = process.argv[3].split(',')

const libraries = {
  async kafkajs () {
    const { Kafka, logLevel } = (await import('kafkajs')).default
    const retry = { retries: 1000, maxRetryTime: 1000 }
    const kafka = new Kafka({ brokers, clientId: topic, logLevel: logLevel.NOTHING, retry })
    const producer = kafka.producer({ idempotent: true, retry })
    await producer.connect()
    return messages => producer.send({ topic, messages })
  },

  async platformatic () {
    const { Producer, stringSerializers } = await import('@platformatic/kafka')
    const producer = new Producer({ bootstrapBrokers: brokers, clientId: topic, idempotent: true,
      serializers: stringSerializers })
    return messages => producer.send({ messages })
  }
}

const send = await libraries[process.argv[2]]()
console.log('ready')
for await (const line of createInterface({ input: process.stdin })) {
  const values = line.split(' ')
  send(values.map(value => ({ topic, partition: value % PARTITIONS, value }))).then(
    () => values.forEach(value => console.log('delivered', value)),
    error => values.forEach(value => console.log('failed', value, error.message)))
  console.log('ready')
}
process.exit(0)
