import { createHighlighterCoreSync } from 'shiki/core'
import { createJavaScriptRegexEngine } from 'shiki/engine/javascript'
import typescript from 'shiki/langs/typescript.mjs'
import yaml from 'shiki/langs/yaml.mjs'
import dark from 'shiki/themes/github-dark-default.mjs'
import light from 'shiki/themes/github-light-high-contrast.mjs'

const highlighter = createHighlighterCoreSync({
  langs: [typescript, yaml],
  themes: [light, dark],
  engine: createJavaScriptRegexEngine(),
})

/** Returns the HTML of a source file, with colors for both schemes. */
export function highlight(text: string, path: string): string {
  const lang = /\.[cm]?[jt]s$/.test(path) ? 'typescript' : /\.ya?ml$/.test(path) ? 'yaml' : 'text'
  return highlighter
    .codeToHtml(text, { lang, themes: { light, dark }, defaultColor: false })
    .replace('class="', 'class="vp-code ')
}
