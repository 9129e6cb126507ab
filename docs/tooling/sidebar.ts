import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DefaultTheme } from 'vitepress'
import { files, read, SOURCES } from './repository.ts'
import { siteLink } from './routes.ts'

type Group = DefaultTheme.SidebarItem & { items: DefaultTheme.SidebarItem[] }

const CONTENTS = 'docs/README.md'

/** Reads docs/README.md, where `##` is a group, `###` is a subgroup, and each list item that begins with a link is a page. */
export function mainSidebar(): Group[] {
  const groups: Group[] = []
  let current: Group | undefined
  for (const [, level, heading, title, link] of read(CONTENTS).matchAll(/^(?:(###?) (.+)|(?:-|\d+\.) \[(.+?)\]\((.+?)\))/gm)) {
    if (link !== undefined) {
      current?.items.push({ text: title!.replaceAll('`', ''), link: siteLink(files, CONTENTS, link).replace(/\/index\.md/, '/') })
      continue
    }
    current = { text: heading!, items: [], collapsed: groups.length > 0 }
    if (level === '##') groups.push(current)
    // The subgroups start collapsed, so their group is short enough to stay open.
    else Object.assign(groups.at(-1)!, { collapsed: false }).items.push(current)
  }
  return groups.filter(({ items }) => items.length > 0)
}

/** Lists the pages that the index of the API reference links to. */
export function apiSidebar(): Group[] {
  const links = readFileSync(join(SOURCES, 'api/index.md'), 'utf8').matchAll(/\[(.+?)\]\((.+?)(?:index)?\.md\)/g)
  return [{ text: 'API reference', link: '/api/', items: [...links].map(([, text, path]) => ({ text, link: `/api/${path}` })) }]
}
