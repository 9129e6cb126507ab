import { errorFamily } from '@heddle/api/utilities'

/** Kafka ordering errors that occur before anything is ordered and that an operator must fix. */
export class KafkaError extends errorFamily('KafkaError', {
  KAFKA_UNREACHABLE: {
    duty: 'fix-config',
    meaning: 'No broker responded within the start timeout. Check the addresses, the network and TLS.',
  },
  KAFKA_ACCESS_DENIED: {
    duty: 'fix-config',
    meaning: 'The brokers rejected the credentials, or the principal lacks the named permission. Check SASL, TLS and ACLs.',
  },
  KAFKA_BROKER_TOO_OLD: { duty: 'fix-config', meaning: 'A broker does not support a required request. Use Kafka 3.1 or later.' },
  KAFKA_TOPIC_MISSING: {
    duty: 'fix-config',
    meaning:
      'The topic of the channel does not exist. For a new channel, create it with the settings in the message, or enable createTopics. A channel that has blocks needs the topic from which they were created.',
  },
  KAFKA_TOPIC_UNSUITED: {
    duty: 'fix-config',
    meaning:
      'The topic has settings that could lose or reject records. The message lists each with its current and required value.',
  },
  KAFKA_OPTIONS_WRONG: {
    duty: 'fix-config',
    meaning: 'Two options conflict, or a file that an option names cannot be read.',
  },
  KAFKA_LOG_NOT_SHARED: {
    duty: 'fix-config',
    meaning:
      'The orderers of the channel would use different logs and create different chains: either the embedded log, which belongs to one process, or different topics. Give all of them the same brokers, topicPrefix and topics.',
  },
  KAFKA_LOG_FORMAT_UNKNOWN: {
    duty: 'tell-operator',
    meaning: 'A file of the embedded log has an unknown format. Use the version that wrote it.',
  },
}) {}
