import { createToken } from '@heddle/api/internal/ports/tokens'
import { expect, it } from 'vitest'
import { later, useFactory, useRequired, useStep, useValue, whenOpen } from './provider.ts'
import { Scope } from './scope.ts'

const A = createToken<{ other(): unknown }>('A')
const B = createToken<{ readonly a: unknown }>('B')
const Name = createToken<string>('Name')

async function open(...parameters: Parameters<Scope['open']>): Promise<Scope> {
  const scope = new Scope('channel', 'main')
  await scope.open(...parameters)
  return scope
}

it('lets two components call each other through `later`', async () => {
  const scope = await open([
    useFactory(A, { b: later(B) }, ({ b }) => {
      expect(b()).toBeUndefined()
      return { other: b }
    }),
    useFactory(B, { a: A }, (deps) => deps),
  ])
  expect(scope.get(A).other()).toBe(scope.get(B))
})

it('names a cycle and a missing dependency', async () => {
  const a = useFactory(A, { b: B }, ({ b }) => ({ other: () => b }))
  await expect(open([a, useFactory(B, { a: A }, (deps) => deps)])).rejects.toMatchObject({
    code: 'CONTAINER_DEPENDENCY_CYCLE',
    data: { path: ['A', 'B', 'A'] },
  })
  await expect(open([a])).rejects.toMatchObject({ code: 'CONTAINER_MISSING_DEPENDENCY', data: { path: ['A', 'B'] } })
})

it('lets a later provider replace a default, and fails if nothing replaces a required one', async () => {
  expect((await open([useValue(Name, 'default'), useValue(Name, 'feature')])).get(Name)).toBe('feature')
  expect((await open([useRequired(Name), useValue(Name, 'feature')])).get(Name)).toBe('feature')
  await expect(open([useRequired(Name)])).rejects.toMatchObject({ code: 'CONTAINER_MISSING_DEPENDENCY', data: { token: 'Name' } })
})

it('runs the steps of `whenOpen` after all components and added services, and undoes them first', async () => {
  const events: string[] = []
  const note = async (event: string) => void events.push(event)
  const step = useStep('Serve', {}, () => note('serve').then(() => () => note('withdraw')))
  const component = useFactory(Name, {}, { create: () => note('open').then(() => ''), stop: () => note('close') })
  const scope = await open([...whenOpen(step), component], (container) =>
    container.addService({ useValue: { start: () => note('start'), stop: () => note('stop') } }),
  )
  await scope.stop()
  expect(events).toEqual(['open', 'start', 'serve', 'withdraw', 'stop', 'close'])
})
