// The site ships Mermaid's prebuilt script as an asset, so the build does not have to bundle Mermaid.
import scriptUrl from '@mermaid-js/tiny/dist/mermaid.tiny.js?url'
import { useData } from 'vitepress'
import { defineComponent, h, onMounted, ref, watch } from 'vue'

declare const mermaid: {
  initialize(config: object): void
  render(id: string, source: string): Promise<{ svg: string }>
}

/** A diagram shrinks to fit the page until its text would be too small to read. From there on it scrolls sideways. */
const MIN_SCALE = 0.66

let loaded: Promise<unknown> | undefined
let count = 0

async function draw(source: string, isDark: boolean): Promise<string> {
  loaded ??= new Promise((onload, onerror) =>
    document.head.append(Object.assign(document.createElement('script'), { src: scriptUrl, onload, onerror })),
  )
  await loaded
  mermaid.initialize({
    startOnLoad: false,
    theme: isDark ? 'dark' : 'neutral',
    look: 'classic',
    fontFamily: 'system-ui, sans-serif',
    sequence: { mirrorActors: false, wrap: true, width: 120, actorMargin: 30, diagramMarginX: 8 },
  })
  const { svg } = await mermaid.render(`diagram-${count++}`, source)
  return svg.replace(/max-width: ([\d.]+)px;/, (rule, width) => `${rule} min-width: ${width * MIN_SCALE}px;`)
}

export const MermaidDiagram = defineComponent(
  (props: { source: string }) => {
    const { isDark } = useData()
    const svg = ref('')
    const update = async () => {
      svg.value = await draw(decodeURIComponent(props.source), isDark.value)
    }
    onMounted(update)
    watch(isDark, update)
    return () => h('figure', { class: 'diagram', tabindex: 0, innerHTML: svg.value })
  },
  { props: ['source'] },
)
