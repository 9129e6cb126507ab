// Calls to the server, and the addresses of pages. A page and its data have the same path, the second under /api.

import type { Height } from '@heddle/api/state-db'
import type { Problem } from '@heddle/rest'
import type { KeyView } from '@heddle/sdk/inspect'
import { QueryClient, useQuery } from '@tanstack/react-query'
import { useRef } from 'react'
import { useParams } from 'wouter'
import type { MetadataView, Session } from '../src/routes.ts'

/** An error response. Any other error of a call means that the server is unreachable. */
export class ApiError extends Error {
  readonly problem: Problem

  constructor(problem: Problem) {
    super(problem.detail)
    this.problem = problem
  }
}

// The browser's own idea of being offline says nothing about a server on loopback.
export const queries = new QueryClient({
  defaultOptions: { queries: { retry: false, networkMode: 'always' }, mutations: { networkMode: 'always' } },
})

type Credential = 'token' | 'user'

/** Credentials last as long as the tab, so that each window of a development network can act as another user. */
export function credential(name: Credential): string | null {
  return sessionStorage.getItem(name)
}

export function setCredential(name: Credential, value: string | null): void {
  if (value === null) sessionStorage.removeItem(name)
  else sessionStorage.setItem(name, value)
  void queries.resetQueries()
}

/** Takes the user from `?as=`, and removes it from the address so that a reload keeps a later choice. */
export function adoptLinkedUser(): void {
  const url = new URL(location.href)
  const user = url.searchParams.get('as')
  if (user === null) return
  setCredential('user', encodeURI(user))
  url.searchParams.delete('as')
  history.replaceState(null, '', url)
}

interface Sending {
  /** Makes it a POST request. A string is JSON text, which keeps the digits of its numbers. */
  readonly body?: unknown
  readonly user?: string | null
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal | undefined
}

/** @throws ApiError */
export async function request<T>(path: string, { body, user = credential('user'), headers, signal }: Sending = {}): Promise<T> {
  const token = credential('token')
  const response = await fetch(`/api${path}`, {
    ...(body === undefined ? {} : { method: 'POST', body: typeof body === 'string' ? body : JSON.stringify(body) }),
    signal: signal ?? null,
    headers: {
      ...headers,
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      ...(token === null ? {} : { authorization: `Bearer ${token}` }),
      ...(user === null ? {} : { 'heddle-user': user }),
    },
  })
  if (!response.ok) throw new ApiError(await response.json())
  return response.json()
}

interface Loading {
  /** Reloads at this interval, in milliseconds. By default, the data is reloaded when a block commits. */
  readonly every?: number
  /** Whether the data never changes once it exists. */
  readonly isImmutable?: boolean
  readonly body?: unknown
  readonly timeoutMs?: number
  readonly enabled?: boolean
}

export interface Query<T> {
  readonly data: T | undefined
  readonly error: Error | null
  readonly isError: boolean
  readonly isPending: boolean
  readonly isEnabled: boolean
}

export function useApi<T>(path: string, { every, isImmutable, body, timeoutMs, enabled }: Loading = {}): Query<T> {
  const query = useQuery<T>({
    queryKey: [isImmutable ? 'immutable' : every === undefined ? 'on-commit' : 'periodic', path, body],
    queryFn: () => request<T>(path, { body, signal: timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs) }),
    refetchInterval: every,
    staleTime: isImmutable ? 'static' : 0,
    enabled,
  })
  // A query without data forgets its error whenever it tries again, so a slow failure would come and go.
  const failure = useRef<{ path: string; error: Error }>(undefined)
  if (query.error !== null) failure.current = { path, error: query.error }
  const isRetrying = query.isPending && query.errorUpdateCount > 0 && failure.current?.path === path
  const { data, isPending, isEnabled } = query
  const error = isRetrying ? failure.current!.error : query.error
  return { data, error, isError: error !== null, isPending: isPending && !isRetrying, isEnabled }
}

/** For data that describes the present moment. A server that hangs would otherwise leave the last answer standing. */
export const LIVE = { every: 1_000, timeoutMs: 5_000 } as const

export function useSession() {
  return useApi<Session>('/session', { every: 10_000 })
}

export function useMetadata(chaincode: string) {
  return useApi<MetadataView>(`${usePaths().chaincode(chaincode)}/metadata`, { every: 5_000 })
}

export function withQuery(path: string, query: Readonly<Record<string, string | number | null | undefined>>): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== null && value !== '')
  return given.length === 0 ? path : `${path}?${new URLSearchParams(given.map(([name, value]) => [name, `${value}`]))}`
}

/** Returns the value of JSON text, or undefined if it is not valid. */
export function parsed(json: string | undefined): unknown {
  try {
    return json === undefined ? undefined : JSON.parse(json)
  } catch {
    return undefined
  }
}

/** Names from the ledger may contain anything, including half of a surrogate pair. */
const segment = (name: string): string => encodeURIComponent(name.toWellFormed())

/** Returns the paths within the current page's channel. */
export function usePaths() {
  const root = `/channels/${segment(useParams().channel!)}`
  const chaincode = (name: string) => `${root}/chaincodes/${segment(name)}`
  return {
    root,
    chaincode,
    block: (number: number | string) => `${root}/blocks/${number}`,
    position: ({ blockNumber, txNumber }: Height) => `${root}/blocks/${blockNumber}/transactions/${txNumber}`,
    transaction: (id: string) => `${root}/transactions/${segment(id)}`,
    key: ({ chaincode: name, collection, key }: KeyView) => withQuery(`${chaincode(name)}/state/value`, { key, collection }),
  }
}
