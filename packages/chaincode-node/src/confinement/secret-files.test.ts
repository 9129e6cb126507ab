// biome-ignore-all lint/suspicious/noTemplateCurlyInString: network files have variables
import { generateKeyPairSync } from 'node:crypto'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { isKeyFile, secretsNamedIn } from './secret-files.ts'

it.each([
  ['flow style', 'password: { file: a b, other: 1 }', 'a b'],
  ['JSON', '{"password":{"file":"a\\u0020b"}}', 'a b'],
  ['quotes', "password:\n  'file': 'it''s'", "it's"],
  ['a plain value with punctuation', 'password:\n  file: a#1,b # comment', 'a#1,b'],
  ['the next line', 'password:\n  file:\n    a', 'a'],
  ['a block scalar', 'password:\n  file: >-\n    a', 'a'],
  ['an anchor and a tag', 'password: { file: &p !!str a }', 'a'],
  ['an alias', 'name: &p a\npassword: { file: *p }', 'a'],
  ['a merged map', 'x: &p { file: a }\npassword: { <<: *p }', 'a'],
  ['a variable', 'password:\n  file: ${HEDDLE_UNSET:-a}', 'a'],
  ['a file with an error', 'password: { file: a }\nchannels: [', 'a'],
])('finds a secret that is named in %s', async (_, text, name) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-'))
  writeFileSync(join(folder.path, 'network.yaml'), text)
  expect(await secretsNamedIn(join(folder.path, 'network.yaml'))).toEqual([join(folder.path, name)])
})

it('finds a key in any encoding, also after other text', () => {
  const pem = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
  const utf16 = () => Buffer.from(`\ufeff${pem}`, 'utf16le')
  const appended = Buffer.concat([Buffer.from('certificate\n'), utf16().subarray(2)])
  for (const content of [Buffer.from(`\ufeff${pem}`), utf16(), utf16().swap16(), appended])
    expect(isKeyFile('a', content)).toBe(true)
})
