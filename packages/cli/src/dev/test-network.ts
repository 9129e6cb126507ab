import type { OrganizationDefinition } from '@heddle/sdk/types'

/** The default listen address. The CAs never listen on another, because their secrets are public. */
export const HOST = '127.0.0.1'

/** The orderer's port for `osnadmin`. It stays on {@link HOST}, like the CAs. */
export const ADMIN_PORT = 7053

/** Appended when a port is in use, most often by another `heddle dev`. */
export const PORT_HINT = 'Is another network running? Use --any-ports to pick free ports'

/** An organization of Fabric's test network, with its node, its CA and the identities registered there. */
export interface TestOrganization {
  readonly domain: string
  readonly mspId: string
  /** Its group name in the channel configuration, as Fabric's scripts expect it. */
  readonly group: string
  readonly role: 'peer' | 'orderer'
  readonly node: string
  readonly port: number
  /** The distinguished names that `network.sh up -ca` creates. */
  readonly subjects: Subjects
  readonly ca: {
    /** The name that clients pass as `caname`. */
    readonly name: string
    readonly port: number
    readonly registrar: string
    readonly identities: readonly { readonly name: string; readonly secret: string; readonly type: string }[]
    /** Its folder below `organizations/fabric-ca`. */
    readonly folder: string
  }
}

type Subjects = Required<NonNullable<OrganizationDefinition['subjects']>>

/** The user that Fabric's samples act as. */
export const USER = 'User1'
/** The user whose certificate is that of the CA's registrar. Its enrollment ID is `admin`, which is taken as a user name. */
export const REGISTRAR_USER = 'Registrar'
const REGISTRAR = 'admin'

/** The batch sizes in the test network's configtx.yaml. */
export const BATCH = { absoluteMaxBytes: 99 * 1024 * 1024, preferredMaxBytes: 512 * 1024 }

/** The defaults of fabric-ca-client, with which all members enroll. */
const MEMBERS = { country: 'US', state: 'North Carolina', organization: 'Hyperledger' }
/** The locations of the CAs of Org1, Org2 and the organization that addOrg3.sh adds. */
const CA_LOCATIONS = [
  { country: 'US', state: 'North Carolina', locality: 'Durham' },
  { country: 'UK', state: 'Hampshire', locality: 'Hursley' },
  { country: 'US', state: 'North Carolina', locality: 'Raleigh' },
] as const

function subjects(ca: Subjects['ca'], admin: string): Subjects {
  return { ca, members: MEMBERS, commonNames: { admin, [USER]: 'user1', [REGISTRAR_USER]: REGISTRAR } }
}

const registered = (...all: readonly (readonly [name: string, type: string])[]) =>
  all.map(([name, type]) => ({ name, type, secret: `${name}pw` }))

export const ORDERERS: TestOrganization = {
  domain: 'example.com',
  mspId: 'OrdererMSP',
  group: 'OrdererOrg',
  role: 'orderer',
  node: 'orderer.example.com',
  port: 7050,
  subjects: subjects({ country: 'US', state: 'New York', locality: 'New York' }, 'ordererAdmin'),
  ca: {
    name: 'ca-orderer',
    port: 9054,
    registrar: REGISTRAR,
    identities: registered([REGISTRAR, 'client'], ['orderer', 'orderer'], ['ordererAdmin', 'admin']),
    folder: 'ordererOrg',
  },
}

/** Returns Org1, Org2, ..., with peers on 7051, 9051, 11051, ... and CAs on 7054, 8054, 11054, 13054, ... */
export function testOrganization(number: number, mspId: string): TestOrganization {
  const domain = `org${number}.example.com`
  const port = 5051 + 2000 * number
  return {
    domain,
    mspId,
    group: mspId,
    role: 'peer',
    node: `peer0.${domain}`,
    port,
    subjects: subjects(CA_LOCATIONS[number - 1] ?? CA_LOCATIONS[2], `org${number}admin`),
    ca: {
      name: `ca-org${number}`,
      port: number === 2 ? 8054 : port + 3,
      registrar: REGISTRAR,
      identities: registered([REGISTRAR, 'client'], ['peer0', 'peer'], ['user1', 'client'], [`org${number}admin`, 'admin']),
      folder: `org${number}`,
    },
  }
}
