import type { IncomingMessage } from 'node:http'
import { readAtMost } from '@heddle/api/utilities'
import { HttpError } from './http-response.ts'

/** Maximum size of a request body. Matches Fabric's default for ChannelParticipation.MaxRequestBodySize. */
export const MAX_BODY_BYTES = 1024 * 1024

/**
 * Returns the only file of a multipart/form-data request, whose part must have the given name.
 *
 * @throws HttpError with status 400
 */
export async function fileOf(request: IncomingMessage, name: string): Promise<Uint8Array> {
  const type = request.headers['content-type'] ?? ''
  if (!/^multipart\/form-data\s*(;|$)/i.test(type)) {
    // Discard the rest of the body.
    request.resume()
    throw new HttpError(400, `unsupported Content-Type: [${type}]`)
  }
  let form: FormData
  try {
    // Keep the socket open, so that a client that sends too much still gets a response before the connection closes.
    const chunks = request.iterator({ destroyOnReturn: false })
    const body = await readAtMost(chunks, MAX_BODY_BYTES, () => new Error('http: request body too large'))
    form = await new Response(body as Uint8Array<ArrayBuffer>, { headers: { 'content-type': type } }).formData()
  } catch (error) {
    throw new HttpError(400, `cannot read form from request body: ${(error as Error).message}`)
  }
  const file = form.get(name)
  if (!(file instanceof Blob)) throw new HttpError(400, `form does not contains part key: ${name}`)
  if ([...form.keys()].length !== 1) throw new HttpError(400, 'form contains too many parts')
  return new Uint8Array(await file.arrayBuffer())
}
