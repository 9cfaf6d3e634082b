# Records with keys are spread over all partitions, so most batches have one record.
name: keys at 30,000 records a second
topics: 1
partitionsPerTopic: 100
keyDistributor: RANDOM_NANO
messageSize: 1024
useRandomizedPayloads: true
randomBytesRatio: 1.0
randomizedPayloadPoolSize: 1000
subscriptionsPerTopic: 1
producersPerTopic: 4
consumerPerSubscription: 4
producerRate: 30000
consumerBacklogSizeGB: 0
warmupDurationMinutes: 1
testDurationMinutes: 5
