import { expect, it } from 'vitest'
import { loadTarget } from './target.ts'

it('refuses a subject that plans more nodes than its plugin supports', async () => {
  const load = (max: number) => {
    const source = `export default { name: 'mine', plugin: { capabilities: { faultModel: 'crash', nodes: { min: 1, max: ${max} } } }, plan: (rng) => ({ nodes: rng.pick([1, 3]) }) }`
    return loadTarget({ module: `data:text/javascript,${encodeURIComponent(source)}` })
  }
  await expect(load(1)).rejects.toThrow('mine plans 3 nodes, but its plugin supports 1 to 1')
  expect((await load(3)).name).toBe('mine')
})
