// The script of the diagram's page. It runs in a browser, so it may import only types, and it sets no HTML.
//
// Time runs down, with one row for each event that passes the filters. A linear axis could not show both a race of microseconds and the
// timeout that follows it, so only the overview has one.
import type { Diagram, DiagramEvent, NodeSnapshot } from './diagram.ts'

const ROW_PX = 16
/** Rows that are lower than this have no text. */
const READABLE_PX = 11
const HEADER_PX = 22
const TIME_PX = 88
/** A longer pause between two rows is marked. */
const PAUSE_MS = 200
const TYPES = { state: 'states', save: 'saves', block: 'blocks', log: 'logs', client: 'clients' }
const COLORS = {
  event: 'fault',
  violation: 'fault',
  block: 'block',
  save: 'save',
  sync: 'save',
  state: 'state',
  log: 'dim',
  client: 'dim',
}

const get = <T extends HTMLElement>(selector: string): T => document.querySelector<T>(selector)!
const seconds = (time: number, digits = 6): string => (isInSteps ? `step ${time}` : (time / 1000).toFixed(digits))
const withUnit = (time: number): string => `${seconds(time, 3)}${isInSteps ? '' : ' s'}`
const clamp = (value: number, min: number, max: number): number => Math.max(min, Math.min(max, value))

const { title, nodes, events, from, unanswered, omitted, isInSteps }: Diagram = JSON.parse(get('#data').textContent)
const last = events.at(-1)!
const canvas = get<HTMLCanvasElement>('#diagram')
const overview = get<HTMLCanvasElement>('#overview')
/** The indexes of each node's states in `events`. */
const states = Map.groupBy(events.keys(), (index) => events[index]!.snapshot && events[index]!.actor)
/** The messages that each node has received, in the order of their arrival. */
const arrivals = new Map(nodes.map(({ name }) => [name, [] as { index: number; event: DiagramEvent; time: number }[]]))
for (const [index, event] of events.entries())
  for (const { to, time } of event.deliveries ?? []) if (time !== undefined) arrivals.get(to)?.push({ index, event, time })
for (const list of arrivals.values()) list.sort((a, b) => a.time - b.time)

/** The indexes of the events that pass the filters, and the nodes that do. */
let rows: number[] = []
let lanes: string[] = []
/** The row at the top of the view, which may be a fraction, and the height of a row. */
let top = 0
let rowPx = ROW_PX
let selected = events.length - 1
let selectedNode: string | undefined
/** The arrows that are in view, for finding the one under the pointer. */
let arrows: { index: number; x1: number; y1: number; x2: number; y2: number }[] = []
let palette: Record<string, string> = {}
let isDrawPending = false

function element(tag: string, ...children: (string | Node)[]): HTMLElement {
  const created = document.createElement(tag)
  created.append(...children)
  return created
}

/** Returns the first row for which a condition holds that also holds for all later rows. */
function firstRow(holds: (index: number) => boolean): number {
  let [low, high] = [0, rows.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (holds(rows[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}

const rowOf = (index: number): number => firstRow((each) => each >= index)
const rowAt = (time: number): number => firstRow((index) => events[index]!.time >= time)
const timeOf = (row: number): number => events[rows[clamp(Math.floor(row), 0, rows.length - 1)]!]!.time
const rowsInView = (): number => (canvas.clientHeight - HEADER_PX) / rowPx
const lanePx = (): number => clamp((canvas.clientWidth * 0.42 - TIME_PX) / lanes.length, 36, 110)
const xOf = (node: string): number => TIME_PX + (lanes.indexOf(node) + 0.5) * lanePx()
const yOf = (row: number): number => HEADER_PX + (row - top + 0.5) * rowPx
/** An event that is filtered out lies between two rows, and so does a time at which no row is. */
const yOfEvent = (index: number): number => yOf(rowOf(index) - (rows[rowOf(index)] === index ? 0 : 0.5))
const yOfTime = (time: number): number => yOf(rowAt(time) - (timeOf(rowAt(time)) === time ? 0 : 0.5))

function colorOf({ process, role }: NodeSnapshot): string {
  if (process !== 'up') return palette[process === 'paused' ? 'paused' : 'down']!
  return palette[role === 'leader' ? 'leader' : role === undefined || role === 'follower' ? 'follower' : 'other']!
}

/** Calls `visit` for each period in which a node's lane looks the same. */
function eachSpan(node: string, visit: (snapshot: NodeSnapshot, start: number, end: number) => void): void {
  const all = spans.get(node)!
  for (const [i, start] of all.entries()) visit(events[start]!.snapshot!, start, all[i + 1] ?? events.length - 1)
}

const lookOf = (index: number | undefined): string | undefined => {
  const snapshot = events[index ?? -1]?.snapshot
  return snapshot && [snapshot.process, snapshot.role, snapshot.period, snapshot.faults].join()
}
const spans = new Map(
  nodes.map(({ name }) => [name, (states.get(name) ?? []).filter((index, i, all) => lookOf(index) !== lookOf(all[i - 1]))]),
)

function lineOf({ actor, text, deliveries }: DiagramEvent): string {
  const to = deliveries?.map(({ to, lost }) => `${to.replace('orderer', '')}${lost === undefined ? '' : '✕'}`)
  return `${actor}${!to?.length ? '' : ` → ${to.join(',')}`}  ${text}`
}

function filter(): void {
  const checked = (id: string) =>
    new Set(Array.from(get(id).querySelectorAll<HTMLInputElement>(':checked'), ({ value }) => value))
  const [shownNodes, kinds, types] = [checked('#nodes'), checked('#kinds'), checked('#types')]
  const words = get<HTMLInputElement>('#text').value.toLowerCase().split('|').filter(Boolean)
  const withRoutine = get<HTMLInputElement>('#routine').checked
  const isShown = (name: string): boolean => shownNodes.has(name) || !spans.has(name)
  const passes = (event: DiagramEvent): boolean => {
    const { type, actor, kind, deliveries, isRoutine } = event
    if (type === 'violation') return true
    if (!isShown(actor) && !deliveries?.some(({ to }) => isShown(to))) return false
    if (type === 'event') return true
    if (kind === undefined ? !types.has(type === 'sync' ? 'save' : type) : !kinds.has(kind)) return false
    if (isRoutine && !withRoutine && type !== 'client') return false
    return words.length === 0 || words.some((word) => lineOf(event).toLowerCase().includes(word))
  }
  // The selection keeps its place on the screen if it is in view, and otherwise the top row does.
  const offset = rowOf(selected) - top
  const [anchor, below] = offset >= 0 && offset < rowsInView() ? [selected, offset] : [rows[Math.floor(top)] ?? 0, 0]
  lanes = [...shownNodes]
  rows = [...events.keys()].filter((index) => index === events.length - 1 || passes(events[index]!))
  move(rowOf(anchor) - below)
}

function move(row: number, height = rowPx): void {
  rowPx = clamp(height, Math.min(READABLE_PX, (canvas.clientHeight - HEADER_PX) / rows.length), 2 * ROW_PX)
  top = clamp(row, 0, Math.max(0, rows.length - rowsInView()))
  const [first, end] = [Math.floor(top), Math.min(rows.length, Math.ceil(top + rowsInView()))]
  get('#position').textContent =
    `Rows ${first + 1}–${end} of ${rows.length}, ${seconds(timeOf(first), 3)}–${withUnit(timeOf(end - 1))}`
  if (!isDrawPending) requestAnimationFrame(draw)
  isDrawPending = true
}

/** Zooms so that the row at `y` stays where it is. */
function zoom(factor: number, y = clamp(yOfEvent(selected), HEADER_PX, canvas.clientHeight)): void {
  const row = top + (y - HEADER_PX) / rowPx
  move(top, rowPx * factor)
  move(row - (y - HEADER_PX) / rowPx)
}

function prepare(target: HTMLCanvasElement): CanvasRenderingContext2D {
  target.width = target.clientWidth * devicePixelRatio
  target.height = target.clientHeight * devicePixelRatio
  const pen = target.getContext('2d')!
  pen.scale(devicePixelRatio, devicePixelRatio)
  pen.textBaseline = 'middle'
  pen.font = `${target === canvas ? Math.min(12, rowPx - 1) : 10}px ui-monospace, monospace`
  return pen
}

function box(
  pen: CanvasRenderingContext2D,
  color: string | undefined,
  x: number,
  y: number,
  width: number,
  height: number,
): void {
  pen.fillStyle = color!
  pen.fillRect(x, y, width, height)
}

function write(
  pen: CanvasRenderingContext2D,
  color: string | undefined,
  text: string,
  x: number,
  y: number,
  align: CanvasTextAlign = 'left',
  width?: number,
): void {
  pen.fillStyle = color!
  pen.textAlign = align
  pen.fillText(text.slice(0, 300), x, y, width)
}

function draw(): void {
  isDrawPending = false
  const style = getComputedStyle(document.documentElement)
  const names = 'paper ink dim rule selected fault block save state leader follower other down paused'.split(' ')
  palette = Object.fromEntries(names.map((name) => [name, style.getPropertyValue(`--${name}`)]))
  const pen = prepare(canvas)
  const { clientWidth: width } = canvas
  box(pen, palette.selected, 0, yOfEvent(selected) - rowPx / 2, width, Math.max(2, rowPx))
  drawLanes(pen)
  drawArrows(pen)
  drawRows(pen)
  box(pen, palette.paper, 0, 0, width, HEADER_PX)
  pen.font = 'bold 12px system-ui, sans-serif'
  write(pen, palette.dim, isInSteps ? '' : 'seconds', TIME_PX - 10, HEADER_PX / 2, 'right')
  for (const { name, isFaulty } of nodes.filter(({ name }) => lanes.includes(name)))
    write(
      pen,
      palette[isFaulty ? 'fault' : 'ink'],
      isFaulty ? `${name} (faulty)` : name,
      xOf(name),
      HEADER_PX / 2,
      'center',
      lanePx() - 4,
    )
  drawOverview()
}

function drawLanes(pen: CanvasRenderingContext2D): void {
  const width = lanePx() - 10
  const { font } = pen
  pen.font = '10px system-ui, sans-serif'
  for (const node of lanes) {
    const left = xOf(node) - width / 2
    eachSpan(node, (snapshot, start, end) => {
      const [y1, y2] = [Math.max(HEADER_PX, yOfEvent(start)), Math.min(canvas.clientHeight, yOfEvent(end))]
      if (y2 <= y1) return
      box(pen, colorOf(snapshot), left, y1, width, y2 - y1)
      box(pen, palette.paper, left, y1, width, y2 - y1 > 4 ? 1 : 0)
      if (snapshot.faults.length > 0) box(pen, palette.fault, left, y1, 3, y2 - y1)
      const label = snapshot.process === 'up' ? (snapshot.period ?? snapshot.role ?? '') : snapshot.process
      if (y2 - y1 > 14) write(pen, palette.ink, label, left + 5, y1 + 9, 'left', width - 10)
    })
  }
  pen.font = font
  const [start, stop] = [timeOf(top - 1), timeOf(top + rowsInView() + 1)]
  for (const [index, { actor, time, end }] of events.entries())
    if (end !== undefined && end >= start && time <= stop && lanes.includes(actor))
      box(pen, palette.save, xOf(actor) + width / 2 - 4, yOfEvent(index) - 1, 4, Math.max(2, yOfTime(end) - yOfEvent(index) + 2))
  // The period that leads to the violation is marked along the time axis.
  box(pen, palette.fault, TIME_PX - 5, Math.max(0, yOfTime(from)), 2, canvas.clientHeight)
}

function drawArrows(pen: CanvasRenderingContext2D): void {
  arrows = []
  const isDetailed = rowPx >= 4
  const start = timeOf(top)
  // At this scale many arrows share a pixel, so a sample looks the same.
  const stride = Math.ceil(0.5 / rowPx)
  for (let row = 0; row < Math.min(rows.length, top + rowsInView()); row += stride) {
    const index = rows[row]!
    const { actor, deliveries = [] } = events[index]!
    for (const { to, time, lost } of deliveries) {
      if ((row < top - 1 && (time ?? -1) < start) || !lanes.includes(to) || !lanes.includes(actor)) continue
      const [x1, y1] = [xOf(actor), yOf(row)]
      const x2 = time === undefined ? xOf(to) - Math.sign(xOf(to) - x1) * lanePx() * 0.3 : xOf(to)
      const y2 = time === undefined ? y1 + rowPx * 0.4 : Math.max(y1, yOfTime(time))
      arrows.push({ index, x1, y1, x2, y2 })
      pen.strokeStyle = pen.fillStyle = palette[lost === undefined ? (index === selected ? 'state' : 'ink') : 'fault']!
      pen.globalAlpha = index === selected ? 1 : 0.6
      pen.lineWidth = index === selected ? 2.5 : 1
      pen.setLineDash(time === undefined && isDetailed ? [4, 3] : [])
      pen.beginPath()
      pen.moveTo(x1, y1)
      pen.lineTo(x2, y2)
      pen.stroke()
      pen.globalAlpha = 1
      if (!isDetailed) continue
      pen.beginPath()
      pen.setLineDash([])
      const angle = Math.atan2(y2 - y1, x2 - x1)
      if (time !== undefined) {
        pen.moveTo(x2, y2)
        for (const side of [-0.4, 0.4]) pen.lineTo(x2 - 8 * Math.cos(angle + side), y2 - 8 * Math.sin(angle + side))
        pen.fill()
      } else if (lost !== undefined) write(pen, palette.fault, '✕', x2, y2, 'center')
    }
  }
}

function drawRows(pen: CanvasRenderingContext2D): void {
  const textX = TIME_PX + lanes.length * lanePx() + 8
  const { font } = pen
  let freeY = 0
  if (rowPx < READABLE_PX) pen.font = '11px ui-monospace, monospace'
  for (let row = Math.floor(top); row < Math.min(rows.length, top + rowsInView()); row++) {
    const event = events[rows[row]!]!
    const { time, actor, type, isRoutine } = event
    const y = yOf(row)
    const color = palette[type === 'message' || type === 'arrival' ? (isRoutine ? 'dim' : 'ink') : COLORS[type]]
    const size = Math.min(type === 'message' || type === 'state' || type === 'log' ? 4 : 9, Math.max(2, rowPx))
    if (type === 'violation' || (type === 'event' && !spans.has(actor)))
      box(pen, color, TIME_PX, y, textX - TIME_PX - 8, type === 'violation' ? 4 : 1)
    else if (lanes.includes(actor) && (rowPx >= 1 || type === 'event' || type === 'block'))
      box(pen, color, xOf(actor) - size / 2, y - size / 2, size, size)
    const pause = time - timeOf(row - 1)
    if (rowPx >= READABLE_PX && pause >= PAUSE_MS) {
      box(pen, palette.rule, 0, y - rowPx / 2, TIME_PX, 1)
      box(pen, palette.rule, textX, y - rowPx / 2, canvas.clientWidth, 1)
    }
    // When the rows are too low for text, only faults and blocks have it, as far as they fit.
    if (rowPx < READABLE_PX && type !== 'violation' && (y < freeY || (type !== 'event' && type !== 'block' && y < freeY + 40)))
      continue
    if (type === 'violation') box(pen, palette.paper, textX, y - 12, rowPx < READABLE_PX ? canvas.clientWidth : 0, 24)
    freeY = y + 12
    const textY = rowPx < READABLE_PX ? Math.min(y, canvas.clientHeight - 6) : y
    write(pen, palette[pause >= PAUSE_MS ? 'ink' : 'dim'], seconds(time), TIME_PX - 10, textY, 'right')
    write(pen, color, lineOf(event), textX, textY)
  }
  pen.font = font
}

function drawOverview(): void {
  const pen = prepare(overview)
  const { clientWidth: width, clientHeight } = overview
  const height = clientHeight - 14
  const x = (time: number): number => (time / (last.time || 1)) * (width - 3)
  for (const [i, { name }] of nodes.entries())
    eachSpan(name, (snapshot, start, end) => {
      const [left, y] = [x(events[start]!.time), (i * height) / nodes.length]
      const length = Math.max(1, x(events[end]!.time) - left)
      box(pen, colorOf(snapshot), left, y, length, height / nodes.length - 1)
      if (snapshot.faults.length > 0) box(pen, palette.fault, left, y, length, 1.5)
    })
  for (const { type, time, actor } of events)
    if (type === 'block')
      box(
        pen,
        palette.block,
        x(time),
        (nodes.findIndex(({ name }) => name === actor) * height) / nodes.length,
        1,
        height / nodes.length - 1,
      )
  box(pen, palette.fault, x(from), height, width, 2)
  box(pen, palette.fault, width - 3, 0, 3, height)
  write(pen, palette.dim, isInSteps ? '' : '0 s', 0, height + 9)
  const period = `${unanswered === undefined ? 'period' : 'stalled'} from ${withUnit(from)} to ${withUnit(last.time)}`
  write(pen, palette.fault, period, width, height + 9, 'right')
  pen.strokeStyle = palette.ink!
  pen.lineWidth = 2
  pen.strokeRect(x(timeOf(top)), 1, Math.max(2, x(timeOf(top + rowsInView())) - x(timeOf(top))), height - 2)
}

/** Shows an event in full, and what every node knew then. */
function select(index: number, node: string | undefined = events[index]!.actor): void {
  selected = index
  selectedNode = node
  const { time, actor, text, deliveries = [] } = events[index]!
  const fates = deliveries.map(({ to, time, lost }) =>
    time === undefined
      ? `${to} never gets it: ${lost ?? 'it is still on its way or unread'}`
      : `${to} gets it at ${seconds(time)}`,
  )
  get('#selection').textContent = [`${seconds(time)} ${actor}: ${text}`, fates.join('; ')].join('\n').trim()
  const names = nodes.map(({ name }) => name).sort((a, b) => Number(b === node) - Number(a === node))
  get('tbody').replaceChildren(...names.map((name) => nodeRow(name, index)))
  get('#details').scrollTop = 0
  move(top)
}

function nodeRow(name: string, index: number): HTMLElement {
  const own = events.filter(({ actor }, at) => actor === name && at <= index)
  const stamped = (time: number | undefined, text: string | undefined) =>
    time === undefined ? [] : [element('div', element('time', `${seconds(time, 3)} `), text!)]
  // The last message is usually a heartbeat, so the last one that said something new is shown too.
  const lastOf = (messages: readonly { event: DiagramEvent; time: number }[]) =>
    [...new Set([messages.findLast(({ event }) => !event.isRoutine), messages.at(-1)])].flatMap((each) =>
      stamped(each?.time, each && lineOf(each.event)),
    )
  const sent = own.filter(({ type }) => type === 'message').map((event) => ({ event, time: event.time }))
  const heard = arrivals.get(name)!.filter((arrival) => arrival.index <= index && arrival.time <= events[index]!.time)
  const state = own.findLast(({ snapshot }) => snapshot)?.snapshot
  const [save, client] = (['save', 'client'] as const).map((type) => own.findLast((event) => event.type === type))
  const problems = [
    state?.process === 'up' ? [] : (state?.process ?? 'down'),
    state?.faults ?? [],
    state?.notReadyReason ?? [],
  ].flat()
  const cells = [
    [element('div', element('strong', problems.join('; '))), state?.status ?? ''],
    stamped(save?.time, save?.saved),
    lastOf(sent),
    lastOf(heard),
  ]
  if (unanswered !== undefined) cells[0]!.push(...stamped(client?.time, client?.text))
  const row = element('tr', element('th', name), ...cells.map((cell) => element('td', element('div', ...cell))))
  if (name === selectedNode) row.setAttribute('aria-current', 'true')
  return row
}

function click(x: number, y: number): void {
  const distance = ({ x1, y1, x2, y2 }: (typeof arrows)[number]): number => {
    const along = clamp(((x - x1) * (x2 - x1) + (y - y1) * (y2 - y1)) / ((x2 - x1) ** 2 + (y2 - y1) ** 2 || 1), 0, 1)
    return Math.hypot(x - x1 - along * (x2 - x1), y - y1 - along * (y2 - y1))
  }
  const [arrow] = arrows.filter((each) => distance(each) < 3).sort((a, b) => distance(a) - distance(b))
  const row = clamp(Math.floor(top + (y - HEADER_PX) / rowPx), 0, rows.length - 1)
  select(arrow?.index ?? rows[row]!, lanes[Math.floor((x - TIME_PX) / lanePx())])
}

/** Selects a row, and scrolls just enough to show it. */
function selectRow(wanted: number): void {
  const row = clamp(Math.round(wanted), 0, rows.length - 1)
  select(rows[row]!)
  move(clamp(top, row + 1 - rowsInView(), row))
}

function addCheckbox(id: string, value: string, label: string, checked = true): void {
  const input = Object.assign(document.createElement('input'), { type: 'checkbox', value, checked })
  get(id).append(element('label', input, ` ${label}`))
}

const buttons = {
  start: () => move(rowAt(from) - 1, ROW_PX),
  end: () => {
    move(rows.length, ROW_PX)
    selectRow(rows.length)
  },
  fit: () => move(rowAt(from), Math.min(ROW_PX, (canvas.clientHeight - HEADER_PX) / (rows.length - rowAt(from)))),
  in: () => zoom(1.5),
  out: () => zoom(1 / 1.5),
}
const selectLane = (step: number): void =>
  select(selected, lanes[clamp(lanes.indexOf(selectedNode!) + step, 0, lanes.length - 1)])
const keys: Record<string, () => void> = {
  ArrowUp: () => selectRow(rowOf(selected) - 1),
  ArrowDown: () => selectRow(rowOf(selected + 1)),
  ArrowLeft: () => selectLane(-1),
  ArrowRight: () => selectLane(1),
  PageUp: () => selectRow(top - rowsInView() + 1),
  PageDown: () => selectRow(top + 2 * rowsInView() - 2),
  Home: () => selectRow(0),
  End: () => selectRow(rows.length),
  '+': buttons.in,
  '=': buttons.in,
  '-': buttons.out,
}

function listen(): void {
  for (const [id, action] of Object.entries(buttons)) get(`#${id}`).onclick = action
  document.oninput = () => {
    get('#details').classList.toggle('closed', !get<HTMLInputElement>('#panel').checked)
    filter()
  }
  document.onsubmit = (event) => event.preventDefault()
  canvas.onkeydown = (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !(event.key in keys)) return
    event.preventDefault()
    keys[event.key]!()
  }
  canvas.onwheel = (event) => {
    event.preventDefault()
    if (event.ctrlKey || event.metaKey) zoom(2 ** (-event.deltaY / 200), event.offsetY)
    else move(top + event.deltaY / rowPx)
  }
  let drag = { y: 0, top: 0 }
  canvas.onpointerdown = ({ offsetY, pointerId }) => {
    canvas.setPointerCapture(pointerId)
    drag = { y: offsetY, top }
  }
  canvas.onpointermove = ({ buttons, offsetY }) => buttons === 1 && move(drag.top + (drag.y - offsetY) / rowPx)
  canvas.onclick = ({ offsetX, offsetY }) => Math.abs(offsetY - drag.y) < 4 && click(offsetX, offsetY)
  overview.onpointerdown = overview.onpointermove = ({ buttons, offsetX }) =>
    buttons === 1 && move(rowAt((offsetX / overview.clientWidth) * last.time) - rowsInView() / 2)
  new ResizeObserver(() => move(top)).observe(canvas)
  matchMedia('(prefers-color-scheme: dark)').onchange = () => move(top)
}

document.title = title
get('h1').textContent = `${title}: ${last.type === 'violation' ? last.text : 'no violation'}`
get('#summary').textContent = [
  unanswered &&
    `Stalled from ${seconds(from, 3)} s to ${seconds(last.time, 3)} s. The table shows what each node was waiting for.`,
  unanswered?.length &&
    `Unanswered: ${unanswered.slice(0, 12).join(' ')}${unanswered.length > 12 ? ` and ${unanswered.length - 12} more` : ''}.`,
  omitted && `${omitted} events that are far from both ends of the period were left out, so states there may be out of date.`,
]
  .filter(Boolean)
  .join(' ')
for (const { name } of nodes) addCheckbox('#nodes', name, name)
for (const [type, label] of Object.entries(TYPES)) addCheckbox('#types', type, label, type !== 'client')
for (const kind of [...new Set(events.flatMap(({ kind }) => kind ?? []))].sort()) addCheckbox('#kinds', kind, kind)
get('#details').classList.toggle('stalled', unanswered !== undefined)
listen()
filter()
// A stall is explained by how it began, and any other violation by what came just before it.
if (unanswered === undefined) buttons.end()
else {
  select(selected)
  buttons.start()
}
