import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestOrganization } from './test-network.ts'

/** The inputs of a connection profile: an organization, its actual ports, and its TLS root certificate (PEM). */
export interface ProfileInputs {
  readonly organization: TestOrganization
  /** `HOST:PORT` */
  readonly peerAddress: string
  /** Undefined for a client that cannot reach the CA. */
  readonly caPort?: number
  readonly tlsRoot: string
}

/** Writes `connection-org1.json` and `.yaml` to an organization's folder, with the same content as in Fabric's test network. */
export async function writeConnectionProfile(folder: string, inputs: ProfileInputs, suffix = ''): Promise<void> {
  const profile = profileOf(inputs)
  const path = join(folder, `connection-${inputs.organization.ca.folder}${suffix}`)
  await mkdir(folder, { recursive: true, mode: 0o700 })
  await Promise.all([
    writeFile(`${path}.json`, `${JSON.stringify(profile, null, 4)}\n`),
    writeFile(`${path}.yaml`, `---\n${yamlOf(profile, '')}`),
  ])
}

type Value = string | boolean | readonly string[] | { readonly [key: string]: Value }

function profileOf({ organization: { mspId, node, domain, ca }, peerAddress, caPort, tlsRoot }: ProfileInputs): {
  readonly [key: string]: Value
} {
  const name = mspId.replace(/MSP$/, '')
  const authority = `ca.${domain}`
  return {
    name: `test-network-${name.toLowerCase()}`,
    version: '1.0.0',
    client: { organization: name, connection: { timeout: { peer: { endorser: '300' } } } },
    organizations: { [name]: { mspid: mspId, peers: [node], ...(caPort && { certificateAuthorities: [authority] }) } },
    peers: {
      [node]: {
        url: `grpcs://${peerAddress}`,
        tlsCACerts: { pem: tlsRoot },
        grpcOptions: { 'ssl-target-name-override': node, hostnameOverride: node },
      },
    },
    ...(caPort && {
      certificateAuthorities: {
        [authority]: {
          url: `https://localhost:${caPort}`,
          caName: ca.name,
          tlsCACerts: { pem: [tlsRoot] },
          httpOptions: { verify: false },
        },
      },
    }),
  }
}

/**
 * Serializes a profile, whose strings are plain words or PEM. Loading a YAML library would take longer than starting
 * the network.
 */
function yamlOf(value: { readonly [key: string]: Value }, indent: string): string {
  const deeper = `${indent}  `
  const scalar = (text: string): string =>
    text.includes('\n') ? `|\n${text.trimEnd().replace(/^/gm, `${deeper}  `)}\n` : `${JSON.stringify(text)}\n`
  return Object.entries(value)
    .map(([key, each]) => {
      if (typeof each === 'string') return `${indent}${key}: ${scalar(each)}`
      if (typeof each === 'boolean') return `${indent}${key}: ${each}\n`
      if (Array.isArray(each)) return `${indent}${key}:\n${each.map((item: string) => `${deeper}- ${scalar(item)}`).join('')}`
      return `${indent}${key}:\n${yamlOf(each as { readonly [key: string]: Value }, deeper)}`
    })
    .join('')
}
