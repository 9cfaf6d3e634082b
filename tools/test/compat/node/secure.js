// Logs in with kafkajs over TLS: node secure.js HOST:PORT CA USER PASSWORD.
const { Kafka, logLevel } = require('kafkajs')
const fs = require('fs')

const [seed, ca, username, password] = process.argv.slice(2)
const check = (ok, ...what) => { if (!ok) { console.error('FAIL', ...what); process.exit(1) } }
const client = sasl => new Kafka({ clientId: 'compat', brokers: [seed], ssl: { ca: [fs.readFileSync(ca)] }, sasl, logLevel: logLevel.NOTHING })

async function main () {
  for (const mechanism of ['scram-sha-512', 'scram-sha-256', 'plain']) {
    const kafka = client({ mechanism, username, password })
    const topic = `kafkajs-${mechanism}`
    const producer = kafka.producer()
    await producer.connect()
    check((await producer.send({ topic, messages: [{ value: 'x' }] }))[0].baseOffset === '0', mechanism)
    await producer.disconnect()
    const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 500 })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await new Promise((resolve, reject) => {
      setTimeout(() => reject(new Error(`${mechanism}: no record`)), 20000).unref()
      consumer.run({ eachMessage: async () => resolve() }).catch(reject)
    })
    await consumer.disconnect()
  }
  const refused = await client({ mechanism: 'scram-sha-512', username, password: 'guess' }).producer().connect().then(() => 'nothing', e => e.message)
  check(refused.includes('invalid credentials'), 'a wrong password:', refused)
  console.log('ok kafkajs')
}

main().then(() => process.exit(0), e => { console.error(e); process.exit(1) })
