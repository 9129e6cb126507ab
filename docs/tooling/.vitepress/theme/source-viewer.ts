// Shows the file or folder that `?path=` names. One page serves all of them, because the repository has thousands of files.
import { withBase } from 'vitepress'
import { defineComponent, h, onMounted, shallowRef, type VNode } from 'vue'
import { SOURCE_INDEX, sourceAsset } from '../../source-assets.ts'

/** The target makes the browser load the page again. VitePress's router would keep the page if only the query changes. */
const link = (path: string, text: string): VNode => h('a', { href: withBase(`/source.html?path=${path}`), target: '_self' }, text)

export const FolderLink = ({ path }: { path: string }): VNode => h('p', link(path, `Browse the files in ${path}`))

export const SourceViewer = defineComponent(() => {
  const content = shallowRef([h('p', 'Loading…')])
  onMounted(async () => {
    const path = new URLSearchParams(location.search).get('path') ?? ''
    const names = path.split('/')
    const trail = names.slice(0, -1).flatMap((name, index) => [link(names.slice(0, index + 1).join('/'), name), ' / '])
    const body = await show(path).catch((error: Error) => h('p', `Cannot show ${path}: ${error.message}.`))
    content.value = [h('p', [link('', 'heddle'), ' / ', ...trail]), h('h1', names.at(-1) || 'Source'), body]
  })
  return () => h('div', content.value)
})

async function download(asset: string): Promise<string> {
  const response = await fetch(withBase(`/${asset}`))
  if (!response.ok) throw new Error(`the server answered with status ${response.status}`)
  return response.text()
}

async function show(path: string): Promise<VNode> {
  const files = JSON.parse(await download(SOURCE_INDEX)) as string[]
  if (files.includes(path)) {
    const [text, { highlight }] = await Promise.all([download(sourceAsset(path)), import('./highlight.ts')])
    // The theme styles this markup as a code block, and makes its button work.
    const innerHTML = `<button title="Copy Code" class="copy"></button><span class="lang"></span>${highlight(text, path)}`
    return h('div', { class: 'language-source', innerHTML })
  }
  const prefix = path === '' ? '' : `${path}/`
  const names = new Set(
    files.filter((file) => file.startsWith(prefix)).map((file) => file.slice(prefix.length).replace(/\/.*/, '/')),
  )
  if (names.size === 0) throw new Error('the repository has no such text file or folder')
  return h(
    'ul',
    [...names].map((name) => h('li', link(prefix + name.replace('/', ''), name))),
  )
}
