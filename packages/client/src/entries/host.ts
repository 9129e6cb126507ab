// `@heddle/client/host` is internal: the parts of the client that the CLI uses.

export { grpcGateway } from '../connect/remote.ts'
export { createGateway } from '../gateway/gateway.ts'
export { GrpcChannel } from '../grpc/grpc-channel.ts'
export { detailsOf, exactCodeOf } from '../grpc/step-errors.ts'
