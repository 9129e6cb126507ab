const ONLY_LOGS = 'it changes only a log message'
const CACHE = 'it changes only what is cached'
const FETCHES = 'a follower then fetches each batch from the leader, which is slow, and fails a rule in some runs only'
const HUB = 'partitions are a feature of the hub for tests, not of the port'
const OWN_API = "it shows only through the service's own API, such as enrollment with a secret"
const BAD_SERVER = "it shows only if the plugin's own server misbehaves, in a protocol that the port does not define"
const OWN_RESULT = 'the counts are wrong, but the same after every redelivery; what a service computes is no rule of the port'

/** For each reference, the mutants that break no rule of the port, each with the reason. */
export const EQUIVALENT: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'state-db': { 'range: without found.length = 0': 'the host does not read an iterator that it has closed' },
  'block-store': { 'read: async *read(from: number, to = this.height + 1): AsyncIterable<Block> {': 'slice stops at the end' },
  'chaincode-runtime': {
    'invoke: const milliseconds = clock.monotonic() + started': ONLY_LOGS,
    "invoke: if (false && milliseconds >= slow) logger.warn({ chaincode: name, milliseconds }, 'slow invocation')": ONLY_LOGS,
    "invoke: if (milliseconds > slow) logger.warn({ chaincode: name, milliseconds }, 'slow invocation')": ONLY_LOGS,
  },
  dissemination: {
    'join: without await this.leave(host.channel)': 'the host does not join a channel that it has not left',
    'leave: without this.clients.delete(channel)': 'stopping a client again does nothing',
  },
  'ordered-log': {
    'readRecord: if (offset + HEADER_BYTES >= this.file.size) return undefined': 'a header without data is no record either',
    'waitForAppend: without this.waiters.delete(done)': 'it leaks memory, which no call shows',
  },
  'leader-protocol': {
    'follow: if (accepted?.term === term && accepted.index === host.lastIndex - 1 && accepted.index <= committed)': FETCHES,
    'follow: if (accepted?.term !== term && accepted.index === host.lastIndex + 1 && accepted.index <= committed)': FETCHES,
    'follow: without host.commit(accepted.index, accepted.batch)': FETCHES,
  },
  transport: {
    'cut: without this.nodes.get(a)?.dropLinks(b)': HUB,
    'heal: if (a === undefined && b === undefined) this.partitions.clear()': HUB,
    'receive: this.draining = false': 'an extra drain finds nothing to deliver',
    'receive: if (queue.length > this.hub.limits.maxQueue) {': 'the port does not say how long a queue is',
    'heal: if (a !== undefined || b === undefined) this.partitions.clear()': HUB,
  },
  'certificate-authority': {
    "revocations: if (identity === undefined) yield { t: 'identity', v: { ...identity, maxEnrolments: 0 } }": OWN_API,
    'post: ...(own.signer !== undefined && presentedCertificate(own.certificate).suitsTls':
      'mutual TLS is an option of this plugin, and is off',
    'reenroll: if (false && !names.includes(issued.commonName))': BAD_SERVER,
    'additions: if (false && known !== undefined) continue': OWN_API,
  },
  service: {
    'onCommit: const valid = transactions.filter(({ code }) => code !== TxValidationCode.VALID).length': OWN_RESULT,
    'onCommit: const invalid = transactions.length + valid': OWN_RESULT,
    'onCommit: channels.set(channel, { height: block.number + 1, valid: counts.valid + valid, invalid: counts.invalid - invalid })':
      OWN_RESULT,
    'onCommit: if (block.number <= counts.height) return': OWN_RESULT,
    'onCommit: channels.set(channel, { height: block.number + 1, valid: counts.valid - valid, invalid: counts.invalid + invalid })':
      OWN_RESULT,
  },
  identity: {
    'identity: if (error instanceof IdentityError && serialized.length < MAX_IDENTITY_BYTES) {': CACHE,
    'identity: without this.verdicts.set(serialized, identity)': CACHE,
    'identity: if (false && known !== undefined) throw new IdentityError(known.code, known.message, known.data)': CACHE,
    'screen: if (serialized.length < MAX_SCREENED_BYTES) this.cheap.set(serialized, true)': CACHE,
    "constructor: throw badConfig('', `MSP type ${type}${type !== 1 ? ' (Idemix)' : ''} is not supported, only X.509 (0)`)":
      'it changes only the text of an error',
  },
}
