import { expect, onTestFinished, test, vi } from 'vitest'
import { encodePem, pemBlock, pemBlocks } from './pem.ts'

const bytes = Uint8Array.from({ length: 100 }, (_, i) => i)
const text = encodePem('CERTIFICATE', bytes)
const line = '-----BEGIN CERTIFICATE-----'

// Each of these was sent to a Fabric peer as an endorser's certificate. The peer accepted the first list and rejected
// the second.
test.each([
  ['text before the block', `hello\n${text}`],
  ['text after the block', `${text}bye`],
  ['no line feed at the end', text.trimEnd()],
  ['carriage returns', text.replaceAll('\n', '\r\n')],
  ['spaces at the ends of lines', text.replaceAll('\n', ' \n')],
  ['a tab inside', text.replace('\nA', '\n\tA')],
  ['headers', text.replace(`${line}\n`, `${line}\nA: b\n\n`)],
  ['an empty line first', text.replace(`${line}\n`, `${line}\n\n`)],
  ['one long line', text.replace(/(?<=\S)\n(?=[A-Za-z0-9+/=])/g, '').replace(line, `${line}\n`)],
  ['BEGIN twice: the last before END applies', `${line}\n${text}`],
  ['a block that is not base64 before it', `-----BEGIN X-----\n*\n-----END X-----\n${text}`],
  ['a block without its END before it', `-----BEGIN X-----\nAAAA\n${text}`],
  ['bits beyond the last byte', text.replace(/Y2M=|Yw==/, (last) => (last === 'Yw==' ? 'Yx==' : last))],
])('accepts PEM with %s, as Fabric does', (_, pem) => {
  expect(pemBlocks(pem, 1)).toEqual([{ kind: 'CERTIFICATE', bytes }])
})

test.each([
  ['a character after the END line', `${text.trimEnd()}-`],
  ['a vertical tab after the END line', `${text.trimEnd()}\v`],
  ['BEGIN that is not at the start of a line', `  ${text}`],
  ['no padding', text.replaceAll('=', '')],
  ['a different type on its END line', text.replace('END CERTIFICATE', 'END FOO')],
  ['no END', text.slice(0, text.indexOf('-----END'))],
  ['no block in it at all', 'no PEM at all'],
])('rejects PEM with %s, as Fabric does', (_, pem) => {
  expect(() => pemBlock(pem)).toThrow(expect.objectContaining({ code: 'CRYPTO_BAD_PEM' }))
})

test('finds all blocks in order', () => {
  expect(pemBlocks(`${text}between\n${encodePem('X', Uint8Array.of(1))}`).map(({ kind }) => kind)).toEqual(['CERTIFICATE', 'X'])
})

test('does not rescan a long run of header lines for each malformed block before it', () => {
  const text = `${'-----BEGIN :-----\n-----END :\n'.repeat(100)}${':\n'.repeat(1000)}`
  const searches = vi.spyOn(String.prototype, 'indexOf')
  onTestFinished(() => searches.mockRestore())
  expect(() => pemBlocks(text)).toThrow('not valid PEM')
  expect(searches.mock.contexts.filter((each) => each === text).length).toBeLessThan(1200)
})
