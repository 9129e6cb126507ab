// The entry `@heddle/fabric/client`: one client for a network in this process, for Heddle's peers and for Fabric's.

export { ConnectError } from '../errors.ts'
export { type ConnectOptions, type ConnectTarget, connect, type PeerEndpoint } from './connect.ts'
export type { ConnectionProfile } from './connection-profile.ts'
export type { Credentials, Pem } from './credentials.ts'
