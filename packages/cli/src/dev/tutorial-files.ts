import { copyFile, cp, mkdir, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { listFolder } from '@heddle/sdk/host'
import { REGISTRAR_USER, type TestOrganization, USER } from './test-network.ts'

/**
 * Adds the files that Fabric's tutorials expect in an organization's folder. Some tutorials assume a test network created
 * with cryptogen and others one created with `-ca`, so the folder gets the file names of both.
 *
 * @param caPort the port on which the organization's CA listens
 */
export async function writeTutorialFiles(folder: string, organization: TestOrganization, caPort: number): Promise<void> {
  const { role, domain, node } = organization
  const mspOf = (user: string): string => join(folder, 'users', `${user}@${domain}`, 'msp')
  const tlsRoot = `tlsca.${domain}-cert.pem`
  const addNames = async (msp: string, name: string): Promise<void> => {
    await mkdir(join(msp, 'tlscacerts'), { recursive: true })
    await copyFile(join(folder, 'tlsca', tlsRoot), join(msp, 'tlscacerts', tlsRoot))
    await copyFile(join(msp, 'signcerts', 'cert.pem'), join(msp, 'signcerts', `${name}-cert.pem`))
    // The key is renamed, not copied, because scripts expect `keystore/*` to match one file.
    const [key, ...others] = await listFolder(join(msp, 'keystore'))
    if (others.length === 0) await rename(join(msp, 'keystore', key!), join(msp, 'keystore', 'priv_sk'))
  }
  await Promise.all([
    addNames(join(folder, `${role}s`, node, 'msp'), node),
    ...(role === 'peer' ? ['Admin', USER] : ['Admin']).map((user) => addNames(mspOf(user), `${user}@${domain}`)),
  ])
  if (role === 'orderer') return
  await Promise.all([
    // With FABRIC_CA_CLIENT_HOME set to the organization's folder, fabric-ca-client acts as the registrar.
    writeFile(join(folder, 'fabric-ca-client-config.yaml'), caClientConfig(organization, caPort)),
    ...['signcerts', 'keystore'].map(async (name) => {
      await rm(join(folder, 'msp', name), { recursive: true, force: true })
      await cp(join(mspOf(REGISTRAR_USER), name), join(folder, 'msp', name), { recursive: true })
    }),
  ])
}

function caClientConfig({ ca, subjects: { members } }: TestOrganization, port: number): string {
  return `url: https://localhost:${port}
mspdir: msp
csr:
  cn: ${ca.registrar}
  keyrequest: { algo: ecdsa, size: 256 }
  names:
    - { C: ${members.country}, ST: ${members.state}, O: ${members.organization}, OU: Fabric }
`
}
