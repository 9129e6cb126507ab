// The internal entry `@heddle/fabric/grpc-client`: the raw gRPC calls with which the CLI reaches orderers. Applications use `@heddle/client`.

export { type CallLimits, type DuplexCall, GrpcConnection } from './grpc/client-connection.ts'
export { type ClientStreamDeps, type ClientTarget, GrpcClientStream } from './grpc/client-stream.ts'
