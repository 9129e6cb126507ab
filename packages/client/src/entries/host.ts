// `@heddle/client/host` is internal: the parts of the client that the CLI uses.

export { createGateway } from '../gateway/gateway.ts'
export { GrpcChannel } from '../grpc/grpc-channel.ts'
export { exactCodeOf, isRefusal } from '../grpc/step-errors.ts'
