import { mkdtempDisposableSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CertificateAuthority } from '@heddle/identity-x509/internal/ca/certificate-authority'
import { expect, it } from 'vitest'
import { seededAuthority } from '../../../identity-x509/test/support/pki/ca/seeded-authority.fixture.ts'
import { readTlsPair } from './adopted-folder.ts'

it('prefers a reenrolled TLS certificate to a copy of the previous one that has the same start', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-tls-'))
  const authority = CertificateAuthority.createRoot({ commonName: 'tlsca' }, seededAuthority('reenroll'))
  const issue = async (days: number, certificateFile: string, keyFile: string): Promise<string> => {
    const { certificate, privateKey } = authority.issueTls('peer0', [], { lifetime: days * 86_400_000 })
    await writeFile(join(folder.path, certificateFile), certificate)
    await writeFile(join(folder.path, keyFile), privateKey!)
    return certificate
  }
  for (const name of ['signcerts', 'keystore']) await mkdir(join(folder.path, name))
  await issue(1, 'server.crt', 'server.key')
  const certificate = await issue(2, 'signcerts/cert.pem', 'keystore/new_sk')
  expect(await readTlsPair(folder.path, 'server')).toMatchObject({ certificate })
})
