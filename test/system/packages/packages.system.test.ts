// Tests the packed packages as their users get them, in projects outside the repository. It needs only npm's registry.
// @module-tag extended
import { afterAll, beforeAll, describe } from 'vitest'
import { consumerTests } from './consumer.ts'
import { createTests } from './create.ts'
import { pluginTests } from './generated-plugins.ts'
import { lintTests } from './lint.ts'
import { readmeTests } from './readme-examples.ts'
import { Workspace } from './workspace.ts'

const workspace = new Workspace()
beforeAll(() => workspace.open())
afterAll(() => workspace.close())

describe('the packed packages', { concurrent: true }, () => {
  const installed = createTests(workspace)
  readmeTests(workspace, installed)
  consumerTests(installed)
  pluginTests(workspace, installed)
  lintTests(installed)
})
