// The application of tests/system/resets/clients_test, with kafkajs. Its transactions cannot name
// the member.

import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'

const { TOPIC: topic, TRANSACTION: transactionalId } = process.env
const autoCommit = !transactionalId && process.env.MEMBER === '0'
const kafka = new kafkajs.Kafka({ brokers: process.argv[2].split(','),
  logLevel: kafkajs.logLevel.NOTHING, retry: { retries: 20, maxRetryTime: 1000 } })
const consumer = kafka.consumer({ groupId: topic, heartbeatInterval: 500, maxWaitTimeInMs: 100 })
const producer = transactionalId && kafka.producer({ transactionalId, maxInFlightRequests: 1 })
let last = Promise.resolve()

async function transact (messages, partition, offset) {
  const transaction = await producer.transaction()
  try {
    if (messages.length > 0) {
      await transaction.send({ topic: topic + '-out', messages })
    }
    await transaction.sendOffsets({ consumerGroupId: topic,
      topics: [{ topic, partitions: [{ partition, offset }] }] })
    await transaction.commit()
  } catch (error) {
    console.log('refused', error.message)
    await transaction.abort()
    throw error
  }
}

async function eachBatch ({ batch: { partition, messages }, resolveOffset }) {
  const output = []
  let next
  for (const { offset, value } of messages) {
    const isBad = String(value) === 'bad'
    console.log(isBad ? 'bad' : 'record', String(partition), offset)
    next = String(Number(offset) + (isBad ? 0 : 1))
    if (isBad) {
      break
    }
    output.push({ partition: 0, value: `${partition} ${offset}` })
  }
  await sleep(150)
  if (producer) {
    const transaction = () => transact(output, partition, next)
    await (last = last.then(transaction, transaction))
  } else if (!autoCommit) { // without the catch, any refused commit ends the consumer
    await consumer.commitOffsets([{ topic, partition, offset: next }])
      .catch(error => console.log('refused', error.message))
  }
  resolveOffset(String(Number(next) - 1)) // a bad record is fetched again
}

consumer.on(consumer.events.CRASH, ({ payload }) => console.log('crash', String(payload.error)))
await producer?.connect()
await consumer.connect()
await consumer.subscribe({ topic, fromBeginning: true })
await consumer.run({ autoCommit, eachBatchAutoResolve: false, eachBatch })
