// Files that an organization must refuse, tried in the middle of the guide.

import assert from 'node:assert/strict'
import { generateKeyPairSync, hash } from 'node:crypto'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Consortium } from './consortium.ts'

/** Asserts that a command fails with a reason, leaves the organization's configuration and keys alone, and suggests no deletion. */
export async function refuses(consortium: Consortium, organization: string, command: string, reason: RegExp): Promise<void> {
  const before = await digestOf(consortium.path(organization))
  const message = await consortium.shell(organization, command).then(
    () => assert.fail(`${organization} accepted \`${command}\``),
    (error: Error) => error.message.slice(error.message.indexOf('\n')),
  )
  assert.match(message, reason)
  // A stale lock file is not data.
  assert.doesNotMatch(message, /\b(delete|remove|erase|rm)\b(?! \S+\/LOCK)/i)
  assert.equal(await digestOf(consortium.path(organization)), before)
}

/** Leaves out the folders of the nodes, which change under load. */
async function digestOf(folder: string): Promise<string> {
  const entries = await readdir(folder, { withFileTypes: true })
  const digests = entries.map(async (entry) => {
    const path = join(folder, entry.name)
    if (entry.name === 'nodes' || entry.isSocket()) return ''
    return `${entry.name} ${entry.isDirectory() ? await digestOf(path) : hash('sha256', await readFile(path))}`
  })
  return hash('sha256', (await Promise.all(digests)).join())
}

/** Writes bad bundles and genesis blocks to the folder `impostor`, and tries them at the members of the running channel. */
export async function refusesBadFiles(consortium: Consortium): Promise<void> {
  const impostor = (command: string) => consortium.shell('impostor', `heddle ${command}`)
  await impostor('org init Seller --port 7000 --orderers 1')
  await impostor('org export -o seller.json')
  await impostor('channel found main seller.json ../exchange/buyer.json -o main.block')
  const bundle = JSON.parse(await readFile(consortium.path('impostor', 'seller.json'), 'utf8'))
  bundle.nodes[0].certificate += generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({
    type: 'pkcs8',
    format: 'pem',
  })
  await writeFile(consortium.path('impostor', 'leaked.json'), JSON.stringify(bundle))

  const add = (file: string) => `heddle channel update --add ${file} --output update.yaml`
  await refuses(consortium, 'buyer', add('../impostor/leaked.json'), /BUNDLE_PRIVATE_KEY/)
  await refuses(consortium, 'notary', add('../exchange/seller.json'), /BUNDLE_CONFLICT.*MSP ID SellerMSP/s)
  await refuses(consortium, 'bank', `${add('../impostor/seller.json')} --remove Seller`, /CONSORTIUM_CHANGED_ROOT/)
  // The first block gives Seller another root. The second lists Buyer correctly, but is not the one that Buyer has joined.
  const joinForeign = 'heddle channel join ../impostor/main.block'
  await refuses(consortium, 'seller', joinForeign, /CONSORTIUM_(CHANGED_ROOT|FOREIGN_BLOCK)/)
  await refuses(consortium, 'buyer', joinForeign, /CONSORTIUM_FOREIGN_BLOCK/)
}

/** One organization cannot change the channel alone, nor use the signatures on one change for another. */
export async function refusesMinority(consortium: Consortium): Promise<void> {
  const file = consortium.path('exchange', 'timeout.yaml')
  const signed = await consortium.shell(
    'buyer',
    `heddle channel update --set Orderer/BatchTimeout=timeout:750ms --output '${file}'`,
  )
  assert.match(signed, /Orderer\/Admins still needs 2 of \(BankMSP.admin, NotaryMSP.admin, SellerMSP.admin\)/)
  await consortium.shell('seller', `heddle channel update --file '${file}' --output '${file}' --yes`)
  await writeFile(file, (await readFile(file, 'utf8')).replace('750ms', '1h'))
  await refuses(consortium, 'notary', `heddle channel update --file '${file}' --yes`, /timeout: 1h.*still needs 2 of/s)
  await refuses(consortium, 'notary', 'heddle submit orders put a b', /COMMAND_NO_PEER/)
}

/** Bank's nodes are running, and it has just taken its backups. */
export async function refusesBadRestores(consortium: Consortium): Promise<void> {
  await refuses(consortium, 'bank', 'heddle restore peer0.tar', /RESTORE_TARGET_IN_USE/)
  const archive = await readFile(consortium.path('bank', 'peer0.tar'))
  const at = archive.indexOf('BuyerMSP-')
  assert.ok(at > 0, 'the backup has no transaction of the load')
  archive[at]! ^= 1
  await writeFile(consortium.path('bank', 'damaged.tar'), archive)
  await refuses(consortium, 'bank', 'heddle restore damaged.tar --check', /BACKUP_DAMAGED/)
}
