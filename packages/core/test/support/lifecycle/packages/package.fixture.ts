import { gzipSync } from 'node:zlib'

/**
 * A tar archive, as Fabric's command line writes it.
 *
 * @param type type flag of all entries
 */
export function tar(files: Readonly<Record<string, string | Uint8Array>>, type = '0', link = ''): Uint8Array {
  const blocks: Uint8Array[] = []
  for (const [name, given] of Object.entries(files)) {
    const content = Buffer.from(given)
    const header = Buffer.alloc(512)
    header.write(name, 0, 100)
    header.write('0000644\0', 100)
    header.write(`${content.length.toString(8).padStart(11, '0')}\0`, 124)
    header.write('        ', 148)
    header.write(type, 156)
    header.write(link, 157)
    header.write('ustar\x0000', 257)
    const sum = header.reduce((total, byte) => total + byte, 0)
    header.write(`${sum.toString(8).padStart(6, '0')}\0 `, 148)
    blocks.push(header, content, Buffer.alloc((512 - (content.length % 512)) % 512))
  }
  return Buffer.concat([...blocks, Buffer.alloc(1024)])
}

/** A chaincode package in Fabric's format. */
export function chaincodePackage(label: string, type: string, code: Readonly<Record<string, string>>): Uint8Array {
  const metadata = JSON.stringify({ path: '', type, label })
  return gzipSync(tar({ 'metadata.json': metadata, 'code.tar.gz': gzipSync(tar(code)) }))
}
