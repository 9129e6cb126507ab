// Recognizes, by their content, the files that other commands leave in a project and that do not belong in its package.
import { basename } from 'node:path'
import { isKeyFile, isSecretName, startOfFile } from '@heddle/chaincode-node'
import { isBackup } from '@heddle/sdk/host'

/** The start of a peer's file of private data. */
const PRIVATE_DATA = 'HDLPRIVD\0'

/**
 * Says what kind of secret a file is, if any.
 *
 * @param named the secrets that a network file names
 */
export function secretIn(path: string, content: Buffer, named: readonly string[]): string | undefined {
  if (isKeyFile(path, content)) return 'a private key'
  if (named.includes(path)) return 'a secret of the network file'
  if (isSecretName(basename(path))) return 'a password, by its name'
  if (isBackup(startOfFile(content))) return "a node's backup"
  return content.includes(PRIVATE_DATA) ? "a peer's private data" : undefined
}

/** Whether a file is a chaincode package. A tar archive starts with the name of its first entry. */
export function isPackage(content: Buffer): boolean {
  const start = startOfFile(content)
  return start.indexOf('metadata.json\0') === 0 && start.includes('code.tar.gz\0')
}
