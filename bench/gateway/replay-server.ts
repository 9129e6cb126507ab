// The baseline of `bench gateway`: the same gRPC server and the same bytes, with no network behind it. Each method
// replays a response recorded from the real network.
import process from 'node:process'
import { silentLogger } from '@heddle/api/utilities'
import { GrpcServer } from '../../packages/fabric/src/grpc/server.ts'

export interface RecordedResponses {
  readonly key: string
  readonly certificate: string
  /** The response for each method path, in base64. */
  readonly answers: Readonly<Record<string, string>>
}

process.on('message', async (request: { readonly serve?: RecordedResponses }) => {
  if (request.serve === undefined) return
  const { key, certificate, answers } = request.serve
  const methods = Object.fromEntries(
    Object.entries(answers).map(([path, text]) => {
      const answer = Buffer.from(text, 'base64')
      return [path, { kind: 'unary' as const, handle: async () => answer }]
    }),
  )
  const server = await GrpcServer.listen({
    host: '127.0.0.1',
    port: 0,
    tls: { key, certificate },
    methods,
    logger: silentLogger,
  })
  process.send!({ port: server.port })
})
process.channel?.ref()
