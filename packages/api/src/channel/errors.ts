import { errorFamily } from '../model/errors.ts'

/** A policy that cannot be parsed or compiled. */
export class PolicyError extends errorFamily('PolicyError', {
  POLICY_SYNTAX: { duty: 'fix-input', meaning: 'The text is not a valid policy; `position` locates the error.' },
  POLICY_TOO_COMPLEX: { duty: 'fix-input', meaning: 'The policy exceeds the length or nesting limit.' },
  POLICY_THRESHOLD: { duty: 'fix-input', meaning: 'The OutOf threshold is negative or exceeds the number of rules plus one.' },
  POLICY_MALFORMED: {
    duty: 'fix-input',
    meaning: 'The bytes are not a policy, or it refers to an identity that it does not list.',
  },
  POLICY_NOT_PRINTABLE: { duty: 'fix-input', meaning: 'The policy has principals that the text form cannot express.' },
}) {}

/** An invalid channel configuration. */
export class ChannelError extends errorFamily('ChannelError', {
  CHANNEL_NOT_A_CONFIG_BLOCK: { duty: 'fix-input', meaning: 'The block does not hold exactly one config envelope.' },
  CHANNEL_MALFORMED: { duty: 'fix-config', meaning: 'An element of the channel configuration cannot be decoded.' },
  CHANNEL_BAD_NAME: { duty: 'fix-input', meaning: 'A channel or an element of its configuration has an illegal name.' },
  CHANNEL_TOO_LARGE: {
    duty: 'fix-input',
    meaning: 'A config update exceeds the limit on elements, group depth or padding, or the quota of an organization.',
  },
  CHANNEL_MISSING_GROUP: { duty: 'fix-config', meaning: 'The channel configuration lacks its Orderer or Application group.' },
  CHANNEL_UNKNOWN_GROUP: { duty: 'fix-config', meaning: 'The channel configuration has a group where none is allowed.' },
  CHANNEL_MISSING_VALUE: { duty: 'fix-config', meaning: 'The channel configuration lacks a required value.' },
  CHANNEL_UNKNOWN_VALUE: { duty: 'fix-config', meaning: 'The channel configuration has a value with an unknown name.' },
  CHANNEL_BAD_VALUE: { duty: 'fix-config', meaning: 'A value of the channel configuration is outside its range.' },
  CHANNEL_BAD_MSP: { duty: 'fix-config', meaning: 'The MSP definition of an organization is invalid.' },
  CHANNEL_MSP_CONFLICT: { duty: 'fix-config', meaning: 'Two organizations define the same MSP identifier in different ways.' },
  CHANNEL_BAD_POLICY: { duty: 'fix-config', meaning: 'A policy of the channel configuration does not compile.' },
  CHANNEL_UNKNOWN_CAPABILITY: {
    duty: 'tell-operator',
    meaning: 'The channel requires a capability that this version does not know; upgrade before joining.',
  },
  CHANNEL_CAPABILITY_TOO_OLD: {
    duty: 'fix-config',
    meaning: 'The channel runs at a capability level below the oldest that is supported.',
  },
  CHANNEL_BAD_DEFINITION: { duty: 'fix-input', meaning: 'The definition of a new channel is incomplete or contradicts itself.' },
}) {}

/** A rejected config update or config transaction. */
export class ConfigUpdateError extends errorFamily('ConfigUpdateError', {
  CONFIG_UPDATE_MALFORMED: {
    duty: 'fix-input',
    meaning: 'The envelope or the document does not contain a decodable config update.',
  },
  CONFIG_UPDATE_WRONG_CHANNEL: { duty: 'fix-input', meaning: 'The config update is for another channel.' },
  CONFIG_UPDATE_NO_CHANGE: { duty: 'fix-input', meaning: 'The config update changes nothing.' },
  CONFIG_UPDATE_STALE: {
    duty: 'fix-input',
    meaning: 'The update reads or writes an outdated version. Compute it again from the current configuration.',
  },
  CONFIG_UPDATE_BAD_MOD_POLICY: { duty: 'fix-input', meaning: 'A changed element has no valid mod_policy.' },
  CONFIG_UPDATE_NO_POLICY: {
    duty: 'fix-input',
    meaning: 'The mod_policy of a changed element names a policy that does not exist: the element cannot be changed.',
  },
  CONFIG_UPDATE_NOT_AUTHORIZED: {
    duty: 'fix-input',
    meaning:
      'The signatures do not satisfy the mod_policy of a changed element, which `element` and `policy` name, or no policy covers a written element.',
  },
  CONFIG_UPDATE_BAD_CONSENTERS: {
    duty: 'fix-input',
    meaning:
      'The consenter mapping of a BFT channel is invalid, or the BlockValidation policy does not match it. Use the consenter edits in configEdits, which change both.',
  },
  CONFIG_UPDATE_LOCKS_OUT: {
    duty: 'fix-input',
    meaning:
      'The update would lock the members out: a policy could be satisfied by no one or by anyone, or no further update would fit. It was not signed.',
  },
  CONFIG_UPDATE_INCOMPLETE: {
    duty: 'fix-input',
    meaning: 'A group of the resulting configuration lists an element that it does not hold.',
  },
  CONFIG_UPDATE_FORBIDDEN: {
    duty: 'fix-input',
    meaning: 'The update changes something that cannot change on an existing channel.',
  },
  CONFIG_UPDATE_NOT_IN_MAINTENANCE: {
    duty: 'fix-input',
    meaning:
      'The consensus type changes only in maintenance mode, which is entered and left by updates that change nothing else.',
  },
  CONFIG_TRANSACTION_SEQUENCE: { duty: 'fix-input', meaning: 'The config transaction does not carry the next sequence.' },
  CONFIG_TRANSACTION_DIFFERS: {
    duty: 'tell-operator',
    meaning: 'The configuration in the config transaction differs from the result of applying its update.',
  },
}) {}
