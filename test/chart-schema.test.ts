import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { editorSchema } from '@heddle/sdk/host'
import { expect, it } from 'vitest'
import { PROBLEM_KINDS } from '../packages/sdk/src/features/status/health/problems.ts'
import { root } from './source-tree.ts'

const path = join(root, 'charts/heddle/values.schema.json')
const text = readFileSync(path, 'utf8')

it("the chart's schema has that of network.yaml", async () => {
  const { type, properties, additionalProperties } = editorSchema()
  const $comment = 'This line is written by `npx vitest run chart-schema -u`.'
  const line = JSON.stringify({ $comment, type, properties, additionalProperties }, (key, value) =>
    key === 'description' || key === 'default' ? undefined : value,
  )
  await expect(text.replace(/\{"\$comment".*\}/, () => line)).toMatchFileSnapshot(path)
})

it('its probes can exclude every kind of problem', () => {
  expect(JSON.parse(text).properties.probes.properties.exclude.items.enum).toEqual(PROBLEM_KINDS)
})
