import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { Diagram } from './diagram.ts'
import { withinSize } from './excerpts.ts'

/** A browser needs the built script, even if this module runs from its source. */
const VIEWER = new URL('../../../dist/simulator/diagram/viewer.js', import.meta.url)

const STYLE = `
:root { color-scheme: light dark; --paper: #fff; --ink: #1b1f27; --dim: #596170; --rule: #d9dde4; --selected: #fff1b8; --fault: #c3202f;
  --block: #13713a; --save: #8a5200; --state: #1d55c4; --leader: #b9d2ff; --follower: #eef1f6; --other: #ffe0a3; --down: #a9aeb8; --paused: #dcc6f5 }
@media (prefers-color-scheme: dark) { :root { --paper: #15181e; --ink: #e4e7ec; --dim: #9ba3b2; --rule: #333945; --selected: #463d14;
  --fault: #ff8189; --block: #63d492; --save: #f0b558; --state: #8fb7ff; --leader: #24467f; --follower: #232832; --other: #5c4514;
  --down: #555b67; --paused: #4d3470 } }
* { box-sizing: border-box }
body { margin: 0; height: 100vh; min-height: 560px; display: flex; flex-direction: column; gap: 4px; padding: 6px 12px;
  background: var(--paper); color: var(--ink); font: 13px/1.35 system-ui, sans-serif }
h1 { margin: 0; font-size: 15px; color: var(--fault); max-height: 4.1em; overflow: hidden; overflow-wrap: anywhere }
p { margin: 0 } #summary, #position, #legend, time, th { color: var(--dim) }
form, fieldset, #legend { display: flex; flex-wrap: wrap; gap: 2px 10px; align-items: center; border: 0; margin: 0; padding: 0 }
fieldset { max-height: 4.5em; overflow: auto } legend { float: left; padding: 0; font-weight: 600 } label { white-space: nowrap }
#position { min-width: 44ch } button, input { font: inherit; vertical-align: middle }
canvas { display: block; width: 100%; touch-action: none; cursor: pointer }
#overview { flex: none; height: 52px } #diagram { flex: 1 1 0; min-height: 0; border-block: 1px solid var(--rule) }
#legend span { padding: 0 5px; color: var(--ink) }
${['leader', 'follower', 'other', 'down', 'paused'].map((name) => `.${name} { background: var(--${name}) }`).join(' ')}
#details { flex: none; height: min(25vh, 240px); overflow: auto; font: 12px/1.35 ui-monospace, monospace; white-space: pre-wrap; overflow-wrap: anywhere }
#details.closed { display: none } #selection { font-weight: 600 }
table { width: 100%; border-collapse: collapse; table-layout: fixed } thead th:first-child { width: 11ch } thead th:nth-child(2) { width: 34% }
th, td { text-align: left; vertical-align: top; padding: 2px 8px 2px 0; border-top: 1px solid var(--rule) }
#details.stalled { height: min(38vh, 400px) } #details:not(.stalled) tr:not([aria-current]) td > div { max-height: 2.7em; overflow: hidden }
tr[aria-current] { background: var(--selected) } strong { color: var(--fault) }
`

const BODY = `<h1></h1>
<p id="summary"></p>
<form>
<button type="button" id="start">Start of period</button><button type="button" id="end">Violation</button>
<button type="button" id="fit">Fit period</button><button type="button" id="in">Zoom in</button><button type="button" id="out">Zoom out</button>
<label>Find <input id="text" type="search" placeholder="text, or a|b"></label>
<label><input id="routine" type="checkbox"> Heartbeats, repeats and other routine</label>
<label><input id="panel" type="checkbox" checked> Details</label>
<span id="position" role="status"></span>
</form>
<form><fieldset id="nodes"><legend>Nodes</legend></fieldset><fieldset id="types"><legend>Events</legend></fieldset>
<fieldset id="kinds"><legend>Messages</legend></fieldset></form>
<canvas id="overview" role="img" aria-label="The whole run, with time from left to right"></canvas>
<canvas id="diagram" tabindex="0" role="application" aria-label="Message diagram" aria-describedby="legend"></canvas>
<p id="legend"><span class="leader">leader</span><span class="follower">follower</span><span class="other">other role</span>
<span class="down">down</span><span class="paused">paused</span> Red edge: cut link or bad disk. ✕ lost. Brown bar: sync.
Scroll or drag to pan. Ctrl+wheel or + − zooms. Click or ↑ ↓ ← → selects.</p>
<section id="details" tabindex="0" aria-label="Details"><p id="selection" aria-live="polite"></p>
<table><thead><tr><th>Node</th><th>State</th><th>Saved</th><th>Last sent</th><th>Last heard</th></tr></thead><tbody></tbody></table></section>`

/** Returns one HTML page that shows a recording. It loads nothing, and a plugin's text reaches it only as data. */
export function diagramPage(diagram: Diagram): string {
  const script = readFileSync(VIEWER, 'utf8')
  const source = (text: string): string => `'sha256-${hash('sha256', text, 'base64')}'`
  const policy = `default-src 'none'; script-src ${source(script)}; style-src ${source(STYLE)}; base-uri 'none'; form-action 'none'`
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Heddle simulation</title>
<style>${STYLE}</style>
${BODY}
<script type="application/json" id="data">${JSON.stringify(withinSize(diagram)).replaceAll('<', '\\u003c')}</script>
<script type="module">${script}</script>
</html>
`
}
