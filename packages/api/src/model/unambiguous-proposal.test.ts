import { describe, expect, it } from 'vitest'
import { serializeIdentity } from './messages/identities.ts'
import { isUnambiguousCreator } from './unambiguous-proposal.ts'

describe('a creator', () => {
  const block = (body: string, label = 'CERTIFICATE') => `-----BEGIN ${label}-----\n${body}\n-----END ${label}-----\n`
  const [own, forged] = [block('QUJD\nREVG'), block('Zm9yZ2Vk')]
  const creator = (text: string) => serializeIdentity('Org1MSP', text)

  it.each([
    ['one certificate', own],
    ['no final line feed', own.trimEnd()],
    ['CRLF', own.replaceAll('\n', '\r\n')],
    ['a description before it', `subject=CN = alice\n${own}`],
    ['a chain', own + forged],
    ["a plugin's own format", 'alice:admin'],
  ])('may have %s', (_, text) => expect(isUnambiguousCreator(creator(text))).toBe(true))

  it.each([
    ['does not start a line', `x${forged}${own}`],
    ['is indented', ` ${forged}${own}`],
    ['has no end', `-----BEGIN CERTIFICATE-----\nZm9yZ2Vk\n${own}`],
    ['has text after its end', `${forged.trimEnd()}x\n${own}`],
    ['lacks padding', block('Zm9yZ2U') + own],
    ['has padding within', block('Zg==Zm9y') + own],
    ['has an empty line', block('QUJD\n\nREVG')],
    ['has a header', block('A: b\nQUJD')],
    ['has another label', block('QUJD', 'X') + forged],
    ['follows DER', `0\x82\n${own}`],
  ])('is ambiguous if its first block %s', (_, text) => expect(isUnambiguousCreator(creator(text))).toBe(false))

  it('is ambiguous with a field of the wrong wire type', () => {
    expect(isUnambiguousCreator(Buffer.concat([creator(own), Buffer.from('\x09\x07Org2MSP')]))).toBe(false)
  })
})
