import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

/** In a PEM file or in a JSON string. */
const PEM_KEY = /-----BEGIN ([A-Z ]*PRIVATE KEY)-----[\w+/=\\\s]+?-----END \1-----/g

/** One encoding of a private key. */
interface Needle {
  readonly owner: string
  readonly secret: string
  readonly bytes: Buffer
}

/**
 * Finds the private keys in each organization's folder, and asserts that no other folder has any of them: as PEM, DER, hex or base64.
 *
 * @param others further folders, which may have no private key at all
 * @returns the number of keys
 */
export async function assertKeysStayHome(
  root: string,
  organizations: readonly string[],
  others: readonly string[],
): Promise<number> {
  const contents = new Map<string, Map<string, Buffer>>()
  for (const name of [...organizations, ...others]) contents.set(name, await filesIn(join(root, name)))
  const needles: Needle[] = []
  const unseen = new Set<string>()
  for (const [owner, files] of contents) {
    const texts = [...files.values()]
      .filter((bytes) => bytes.includes('PRIVATE KEY-----'))
      .map((bytes) => bytes.toString('latin1'))
    const pems = texts.flatMap((text) => text.match(PEM_KEY) ?? [])
    const secrets = new Set(pems.map((pem) => createPrivateKey(pem.replaceAll('\\n', '\n')).export({ format: 'jwk' }).d!))
    // An organization has at least the keys of its CA, its TLS CA, its administrator and a node.
    assert.ok(others.includes(owner) ? texts.length === 0 : secrets.size >= 4, `${owner} has ${secrets.size} keys`)
    for (const secret of secrets) {
      unseen.add(secret)
      for (const each of encodingsOf(Buffer.from(secret, 'base64url'))) needles.push({ owner, secret, bytes: Buffer.from(each) })
    }
  }
  const count = unseen.size
  const search = searcher(needles)
  for (const [folder, files] of contents)
    for (const [path, bytes] of files)
      for (const { owner, secret } of search(bytes)) {
        assert.equal(folder, owner, `${path} has a key of ${owner}`)
        unseen.delete(secret)
      }
  assert.equal(unseen.size, 0, "the search does not find a key in its owner's folder")
  return count
}

/** Returns a function that finds all needles in one pass. A pass for each would read the ledgers hundreds of times. */
function searcher(needles: readonly Needle[]): (haystack: Buffer) => Needle[] {
  const byPrefix = Map.groupBy(needles, ({ bytes }) => bytes.readUIntBE(0, 3))
  const isPrefix = new Uint8Array(2 ** 24)
  for (const prefix of byPrefix.keys()) isPrefix[prefix] = 1
  return (haystack) => {
    const found: Needle[] = []
    for (let at = 0, prefix = 0; at < haystack.length; at++) {
      prefix = ((prefix << 8) | haystack[at]!) & 0xffffff
      if (isPrefix[prefix] === 0 || at < 2) continue
      for (const needle of byPrefix.get(prefix)!)
        if (needle.bytes.equals(haystack.subarray(at - 2, at - 2 + needle.bytes.length))) found.push(needle)
    }
    return found
  }
}

/** Base64 has three alignments, and PEM breaks its lines, so each half of the secret is searched for by itself. */
function encodingsOf(secret: Buffer): (string | Buffer)[] {
  const halves = [0, 1, 2].flatMap((skip) => [secret.subarray(skip, skip + 12), secret.subarray(skip + 15, skip + 27)])
  return [secret, secret.toString('hex'), ...halves.flatMap((half) => [half.toString('base64'), half.toString('base64url')])]
}

async function filesIn(folder: string): Promise<Map<string, Buffer>> {
  const files = new Map<string, Buffer>()
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    if (entry.isFile()) files.set(path, await readFile(path))
  }
  return files
}
