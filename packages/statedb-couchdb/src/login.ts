// From version 3.4 on, CouchDB locks a user out for five minutes after five wrong passwords, and then refuses the right one too. A busy
// peer has more requests than that in flight when a password changes. Requests therefore carry a session cookie, whose refusal does not
// count, and only one login at a time carries the password.

import type { IncomingHttpHeaders } from 'node:http'
import type { StateServer } from '@heddle/storage'

/** A refused password is tried again after the first of these, and then once in each default `max_lifetime` of a lockout. */
const FIRST_RETRY_MS = 5_000
const LOCKOUT_MS = 300_000

export type Credentials = { readonly cookie?: string; readonly authorization?: string }
type PostSession = (body: object, credentials: Credentials) => Promise<{ status: number; headers: IncomingHttpHeaders }>

/** Says that the server has refused the password. */
export class LoginRefused extends Error {}

/** Provides the credentials for the requests of one client. */
export class Login {
  readonly #server: Pick<StateServer, 'username' | 'password'>
  readonly #postSession: PostSession
  #current: Promise<Credentials> | undefined
  #settled: Credentials | undefined
  #refused: { readonly password: string; readonly until: number } | undefined
  #usesCookies = true

  constructor(server: StateServer, postSession: PostSession) {
    this.#server = server
    this.#postSession = postSession
  }

  /**
   * Sends a request with credentials, and repeats it after a new login if they are refused.
   *
   * @throws LoginRefused
   */
  async send<R extends { status: number; headers: IncomingHttpHeaders }>(request: (sent: Credentials) => Promise<R>): Promise<R> {
    if (this.#server.username === '') return request({})
    for (let attempt = 1; ; attempt++) {
      this.#current ??= this.#logIn().catch((error) => {
        this.#current = undefined
        throw error
      })
      const sent = await this.#current
      const reply = await request(sent)
      const isRefused = reply.status === 401 || reply.status === 403
      // The server renews a cookie before it expires.
      const cookie = sent.cookie && cookieIn(reply.headers)
      if (sent === this.#settled && (isRefused || cookie)) {
        this.#settled = cookie && !isRefused ? { cookie } : undefined
        this.#current = this.#settled && Promise.resolve(this.#settled)
      }
      if (reply.status !== 401 || sent.cookie === undefined) return reply
      // Even a new cookie was refused, so the server or a proxy does not accept cookies.
      if (attempt > 1) this.#usesCookies = false
    }
  }

  async #logIn(): Promise<Credentials> {
    const [name, password] = [this.#server.username, this.#server.password()]
    const refused = this.#refused?.password === password ? this.#refused : undefined
    if (refused !== undefined && performance.now() < refused.until) throw new LoginRefused('the password was refused')
    const basic = { authorization: `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}` }
    const { status, headers } = await this.#postSession({ name, password }, basic)
    if (status >= 500) throw new Error(`POST /_session returned ${status}`)
    if (status === 401) {
      this.#refused = { password, until: performance.now() + (refused === undefined ? FIRST_RETRY_MS : LOCKOUT_MS) }
      throw new LoginRefused('the password was refused')
    }
    this.#refused = undefined
    const cookie = this.#usesCookies ? cookieIn(headers) : undefined
    this.#settled = cookie === undefined ? basic : { cookie }
    return this.#settled
  }
}

function cookieIn(headers: IncomingHttpHeaders): string | undefined {
  return headers['set-cookie']?.map((each) => /^AuthSession=[^;]+/.exec(each)?.[0]).find(Boolean)
}
