// The entry `@heddle/fabric/grpc-client`: the components of the client that the CLI uses. Applications use `@heddle/fabric/client`.

export { certificateIn, signerIn } from './client/credentials.ts'
export { GrpcChannel } from './client/grpc-channel.ts'
export { nodeIdentityCheck, reachableAddress, type UserTls, userTls } from './client/listener.ts'
export { findOrganization, hasUser, hasUsers, mspFolderOf, peerOf, tlsRootIn } from './client/network-files.ts'
export { exactCodeOf, isRefusal } from './client/step-errors.ts'
export { ConnectError } from './errors.ts'
export { type CallLimits, type DuplexCall, GrpcConnection } from './grpc/client-connection.ts'
export { type ClientStreamDeps, type ClientTarget, GrpcClientStream } from './grpc/client-stream.ts'
