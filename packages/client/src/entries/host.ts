// `@heddle/client/host` is internal: the parts of the client that the CLI and the relay use.

export { connectionTo, grpcGateway, type RemoteTarget } from '../connect/remote.ts'
export { createGateway } from '../gateway/gateway.ts'
export { GrpcChannel } from '../grpc/grpc-channel.ts'
export { detailsOf, exactCodeOf } from '../grpc/step-errors.ts'
