// The calls to the backend.
import type { Problem } from '@heddle/rest'
import { useDocumentVisibility } from '@mantine/hooks'
import { QueryClient, useQuery } from '@tanstack/react-query'
import { useEffect, useState } from 'react'
import { type Action, type ActionRequest, PHASES, type PhaseResult, type Role } from '../src/web/protocol.ts'

// The browser's own idea of being offline says nothing about a server on loopback.
export const queries = new QueryClient({ defaultOptions: { queries: { retry: false, networkMode: 'always' } } })

/** An error response. Any other error of a call means that the server is unreachable. */
export class ApiError extends Error {}

/** @throws ApiError */
export async function request(path: string, init?: RequestInit): Promise<Response> {
  const response = await fetch(path, init)
  if (response.ok) return response
  const { detail, details } = (await response.json()) as Problem
  // If a peer refused, its own message is the most specific.
  const reason = (details as { message: string }[] | undefined)?.[0]?.message ?? detail
  throw new ApiError(reason.replace(/^chaincode response \d+, /, ''))
}

export function useLedger<T>(role: Role, resource: string, parameters: Record<string, string>) {
  const path = `/api/${role}/${resource}?${new URLSearchParams(parameters)}`
  return useQuery<T>({ queryKey: [path], queryFn: async () => (await request(path)).json() })
}

let isStale = false
let isReloading = false

/** Reloads all data. Blocks that arrive meanwhile cause one further reload. */
async function reload(): Promise<void> {
  isStale = true
  if (isReloading) return
  isReloading = true
  while (isStale) {
    isStale = false
    // A first load that is still in flight may have read an older state.
    await queries.cancelQueries()
    await queries.invalidateQueries()
  }
  isReloading = false
}

/** Reloads the page's data after each block, and returns whether the server is reachable. */
export function useLiveUpdates(role: Role): boolean {
  const [isConnected, setConnected] = useState(true)
  // A browser opens only six connections to a server, so hidden tabs give theirs up.
  const isVisible = useDocumentVisibility() === 'visible'
  useEffect(() => {
    if (!isVisible) return
    const events = new EventSource(`/api/${role}/events`)
    events.onopen = events.onmessage = () => {
      setConnected(true)
      void reload()
    }
    events.onerror = () => setConnected(false)
    return () => events.close()
  }, [role, isVisible])
  return isConnected
}

/** An action, and the phases that its transaction has been through. */
export interface Attempt {
  readonly action: Action
  readonly id: string
  readonly results: readonly PhaseResult[]
  readonly startedAt: number
  readonly isRunning: boolean
}

export interface Actor {
  readonly role: Role
  /** The latest action in this window. */
  readonly attempt: Attempt | undefined
  /** Resolves to whether the transaction committed as valid. It never rejects. */
  act(action: Action, body: ActionRequest): Promise<boolean>
  /** Shows the phases of an action that the page runs itself, like `act`. */
  follow(action: Action, id: string, phases: AsyncIterable<PhaseResult>): Promise<boolean>
}

export function useActor(role: Role): Actor {
  const [attempt, setAttempt] = useState<Attempt>()
  const follow: Actor['follow'] = async (action, id, phases) => {
    const results: PhaseResult[] = []
    const startedAt = performance.now()
    const show = (isRunning: boolean) => setAttempt({ action, id, results: [...results], startedAt, isRunning })
    show(true)
    try {
      for await (const result of phases) {
        results[PHASES.indexOf(result.phase)] = result
        show(true)
      }
    } catch (error) {
      const failure =
        error instanceof ApiError
          ? { code: 'Invalid request', explanation: error.message }
          : {
              code: 'Disconnected',
              explanation: 'The outcome is unknown; check the letter when the server is back.',
              isUnknown: true as const,
            }
      const done = results.filter((each) => each.failure === undefined).length
      if (done < PHASES.length) results[done] = { phase: PHASES[done]!, summary: 'No result', failure }
    }
    show(false)
    return results.length === PHASES.length && results.every(({ failure }) => failure === undefined)
  }
  return { role, attempt, follow, act: (action, body) => follow(action, body.id, phasesOf(role, action, body)) }
}

/** Has the backend run an action. It answers with one line for each phase. */
async function* phasesOf(role: Role, action: Action, body: ActionRequest): AsyncGenerator<PhaseResult> {
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await request(`/api/${role}/actions/${action}`, init)
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n')
    rest = lines.pop()!
    for (const line of lines) yield JSON.parse(line)
  }
}
