import { describe, expect, it } from 'vitest'
import { LogLevels } from './log-levels.ts'

const after = (spec: string): LogLevels => {
  const levels = new LogLevels('warn', { ledger: 'debug' })
  levels.activate(spec)
  return levels
}

describe("a logging specification in Fabric's format", () => {
  it.each([
    ['', 'info'],
    ['debug', 'debug'],
    ['WARNING', 'warn'],
    ['gossip=debug:info', 'gossip=debug:info'],
    ['info:gossip=debug', 'gossip=debug:info'],
    ['order,ledger=error:gossip.state=DEBUG', 'gossip.state=debug:ledger=error:order=error:info'],
    ['debug:gossip=critical:warn', 'gossip=error:warn'],
    ['gossip=debug:', 'gossip=debug:info'],
    ['peer.=panic:silent', 'peer.=fatal:silent'],
  ])('%s normalizes to %s', (spec, normal) => {
    const levels = after(spec)
    expect(levels.spec).toBe(normal)
    expect(after(normal).spec).toBe(normal)
  })

  it.each([
    ['loud', "bad segment 'loud'"],
    ['Debug', "bad segment 'Debug'"],
    ['constructor', "bad segment 'constructor'"],
    ['gossip=loud', "bad segment 'gossip=loud'"],
    ['gossip=', "bad segment 'gossip='"],
    ['=debug', "no logger specified in segment '=debug'"],
    ['a=b=c', "bad segment 'a=b=c'"],
    ['.gossip=debug', "bad logger name '.gossip'"],
    ['gossip,,order=debug', "bad logger name ''"],
    ['g ossip=debug', "bad logger name 'g ossip'"],
    ['x'.repeat(5000), 'longer than 4096 characters'],
  ])('%s is rejected and changes nothing', (spec, why) => {
    const levels = new LogLevels('warn', { ledger: 'debug' })
    expect(() => levels.activate(spec)).toThrow(why)
    expect([levels.spec, levels.version]).toEqual(['ledger=debug:warn', 0])
  })

  it('applies to a name and its dotted children, or with a trailing dot, only to that name', () => {
    const levels = after('gossip=debug:gossip.state=error:peer.=trace:info')
    const names = ['gossip', 'gossip.comm', 'gossip.state', 'gossip.state.pull', 'gossiper', 'peer', 'peer.node', undefined]
    expect(names.map((name) => levels.of(name))).toEqual(['debug', 'debug', 'error', 'error', 'info', 'trace', 'info', 'info'])
  })
})
