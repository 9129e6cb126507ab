// The entry point of `@heddle/fabric`: Fabric's gRPC and admin services for the nodes of a network.

export { ServiceError } from './errors.ts'
export type { ServerLimits } from './grpc/limits.ts'
export { type Endpoint, FabricServices, type ServeOptions, serveFabric } from './serve.ts'
export { checkService, serveConfigured } from './serve-configured.ts'
export type { SnapshotAction, SnapshotCommand } from './services/snapshot.ts'
export type { ServerTls } from './tls/listener-tls.ts'
export { TlsFolder } from './tls/tls-folder.ts'
