const ONLY_LOGS = 'it changes only a log message'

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
}
