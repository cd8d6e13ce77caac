// The dashboard. It polls for the members every two seconds, and shows them with their problems.

import { callRow, callRows } from "./calls.js"
import { columns, details, shown as listed } from "./details.js"
import { clock, duration, element, link, linkTo } from "./dom.js"
import { overview } from "./history.js"
import { inside } from "./inside.js"
import { byName, nodes } from "./nodes.js"

const interval = 2000 // between requests, in milliseconds
const trendsInterval = 10000
const timeout = 8000 // in milliseconds

const $ = id => document.getElementById(id)

let cluster // the latest response
let trends = { nodes: {} }, trendsFetched = 0
let usage = {} // the request for the resource usage of the selected node
let debounce // delays that request, so that moving through the nodes with the keyboard doesn't query each one
let lost // when requests began to fail
let order // the column by which the table is sorted; undefined puts problems first

// selected returns the node and the problem in the URL fragment, or else the worst problem.
function selected() {
  const [node, kind] = location.hash.slice(1).split("/")
  const worst = cluster.problems[0]
  try {
    if (node || kind) return { node: decodeURIComponent(node), kind, clicked: true }
  } catch {
    // ignore a malformed fragment
  }
  return { node: worst?.nodes[0], kind: worst?.kind }
}

// Requests.

async function get(path, limit = timeout) {
  const answer = await fetch(path, { signal: AbortSignal.timeout(limit) })
  if (!answer.ok) throw new Error(await answer.text())
  return answer.json()
}

// loadUsage fetches the top processes of a node. The node has to scan all its processes, so this is only repeated on request.
async function loadUsage({ node, figures }) {
  const own = usage = { node, figures }
  try {
    own.found = await get(`inside/${encodeURIComponent(node)}`, 2 * timeout)
  } catch (error) {
    own.error = `Couldn't read the node's processes: ${error.message}`
  }
  show()
}

let timer

async function refresh() {
  clearTimeout(timer)
  try {
    const next = await get("members")
    next.members = [...next.members, ...next.gone ?? []].sort(byName)
    cluster = next
    lost = undefined
    if (Date.now() - trendsFetched >= trendsInterval || !Object.values(trends.nodes).some(line => line.length > 1)) {
      trendsFetched = Date.now()
      trends = await get("history").catch(() => trends)
    }
  } catch {
    lost ??= Date.now()
  }
  if (!document.hidden) timer = setTimeout(refresh, interval)
  show()
}

// Display.

const shown = {}

// put replaces the children of an element only if they have changed, which preserves the text selection. It also restores the focus.
function put(target, children) {
  const id = target.id || target.className, text = children.map(child => child.outerHTML ?? child).join("")
  if (shown[id] === text) return
  shown[id] = text
  const focused = target.contains(document.activeElement) && document.activeElement.getAttribute("href")
  const open = [...target.querySelectorAll("details")].map(d => d.open)
  target.replaceChildren(...children)
  target.querySelectorAll("details").forEach((d, i) => { d.open = open[i] ?? d.open })
  if (focused) [...target.querySelectorAll("a")].find(a => a.getAttribute("href") === focused)?.focus({ preventScroll: true })
}

function kindOf(m) {
  if (m.status !== "up") return "missing"
  if (m.kind === "hidden") return "hidden"
  if (m.kind === "self" || m.figures?.go) return "Go"
  return m.otp_release ? "Erlang" : "other"
}

function show() {
  document.body.classList.toggle("lost", lost !== undefined)
  const bad = cluster?.problems.length ?? 0
  if (lost !== undefined) {
    $("state").className = "bad"
    $("state").textContent = `gonode hasn't responded since ${clock(lost)}`
    document.title = `Not responding${cluster ? ": " + cluster.node : ""}`
    return
  }
  $("state").className = cluster.problems[0]?.level ?? ""
  $("state").textContent = bad ? `${bad} problem${bad > 1 ? "s" : ""}` : ""
  document.title = (bad ? `⚠ ${bad} · ` : "") + cluster.node
  const count = cluster.members.length
  const kinds = [...Map.groupBy(cluster.members, kindOf)]
  const oldest = Math.min(Date.parse(cluster.asked), ...cluster.members.map(m => Date.parse(m.figures?.sampled ?? cluster.asked)))
  $("summary").textContent = [
    `${count} node${count === 1 ? "" : "s"}` + (kinds.length > 1 ? ` (${kinds.map(([kind, all]) => `${all.length} ${kind}`).join(", ")})` : ""),
    cluster.asked ? `data is up to ${duration((Date.parse(cluster.time) - oldest) / 1000)} old` : "checking", !cluster.ready && `not ready: ${cluster.missing}`,
  ].filter(Boolean).join(" · ")
  if (!shown.problems) $("members").querySelector("details").open = count <= 12
  const now = selected()
  put($("problems"), problems(now))
  const [advice, figures] = now.node || now.kind ? details(cluster, trends, now) : [[], []]
  $("details").hidden = advice.length === 0
  if (!$("details").firstChild) $("details").append(element("div", { class: "advice" }), element("div", { class: "figures" }))
  put($("details").firstChild, advice)
  put($("details").lastChild, figures)
  const changes = [...cluster.changes, ...cluster.resolved ?? []].sort((a, b) => Date.parse(b.time) - Date.parse(a.time))
  put($("changes").querySelector("ol"), changes.slice(0, 20).map(change =>
    element("li", {}, element("time", { datetime: change.time }, clock(change.time)), element("a", { href: linkTo(change.nodes?.[0] ?? "") }, change.text))))
  showInside(now)
  list()
  const calls = (cluster.calls ?? []).filter(c => c.name !== "gonode:figures/0") // leave out the dashboard's own polling
  put($("calls").querySelector("tbody"), callRows(calls).map(callRow))
  $("calls").hidden = calls.length === 0
}

function showInside(now) {
  const m = now.clicked && cluster.members.find(m => m.node === now.node && m.status === "up" && m.figures)
  $("inside").hidden = !m
  if (!m) return
  if (usage.node !== m.node && !debounce) loadUsage(m)
  put($("inside"), inside(m, usage.node === m.node ? usage : {}))
}

// problems returns a link for each problem, the worst first.
function problems(now) {
  const notChecked = cluster.not_checked && element("p", { class: "soft" }, cluster.not_checked)
  const notice = cluster.no_inspect ? [element("div", { class: "well asking" }, element("b", {}, "Other nodes aren't inspected"), element("p", {}, cluster.checked), notChecked)] : []
  if (cluster.problems.length === 0 && !cluster.no_inspect) {
    const done = cluster.checked?.includes("Checked: ")
    return [element("div", { class: done ? "well" : "well asking" }, element("b", {}, done ? "No problem found" : "Checking the nodes"), element("p", {}, cluster.checked ?? ""), notChecked)]
  }
  const links = cluster.problems.map(p => element("a", {
    class: `problem ${p.level}`, href: linkTo(p.nodes[0] ?? "", p.kind),
    "aria-current": p.kind === now.kind && (!now.node || p.nodes.includes(now.node)) && "true",
  }, p.text))
  const more = links.splice(listed)
  if (more.length > 0) links.push(element("details", {}, element("summary", {}, `${more.length} more`), ...more))
  return [...links, ...notice]
}

// list shows the nodes, their charts, and the table of statistics.
function list() {
  const text = $("search").value.trim().toLowerCase()
  const found = text ? new Set(cluster.members.map(m => m.node).filter(name => name.toLowerCase().includes(text))) : undefined
  put($("nodes"), nodes($("nodes"), cluster, selected().node, found))
  const lines = overview(trends, cluster, found)
  $("history").hidden = lines.length === 0
  put($("history"), lines)
  const worst = new Set(cluster.problems.flatMap(p => p.nodes))
  const value = m => order === undefined ? worst.has(m.node) + 2 * (m.status !== "up") : m.figures && columns[order][1](m.figures) || 0
  const rows = cluster.members.filter(m => !found || found.has(m.node)).toSorted((a, b) => value(b) - value(a))
  put($("members").querySelector("tbody"), rows.map(row))
  $("members").classList.toggle("no-versions", !cluster.members.some(m => m.figures?.version))
}

function row(m) {
  const name = element("th", { scope: "row" }, link(m.node))
  if (m.status !== "up") return element("tr", {}, name, element("td", { colspan: 8, class: "reason" }, `not connected${m.last_error ? ": " + m.last_error : ""}`))
  const f = m.figures
  if (!f) return element("tr", {}, name, element("td", { colspan: 8, class: "soft" }, m.kind === "self" ? "this node" : m.kind === "hidden" ? "hidden, not checked" : cluster.no_inspect ? "not inspected" : "no data"))
  const age = duration((Date.parse(cluster.time) - Date.parse(f.started)) / 1000)
  return element("tr", {}, name, ...columns.map(([, value, format]) => element("td", {}, value(f) === undefined ? "" : format(value(f)))),
    element("td", {}, f.version ?? ""), element("td", {}, age))
}

// Input.

const links = () => [...document.querySelectorAll(".problem, .node")].filter(a => a.checkVisibility())

addEventListener("hashchange", () => {
  if (!cluster) return
  clearTimeout(debounce)
  debounce = setTimeout(() => {
    debounce = undefined
    show()
    if (innerWidth > 900 && !selected().kind) $("inside").scrollIntoView({ block: "nearest" })
  }, 300)
  usage = {}
  show()
  if (innerWidth <= 900) $("details").scrollIntoView({ block: "nearest" })
})
new ResizeObserver(() => { if (cluster) list() }).observe($("nodes"))
$("search").addEventListener("input", () => { if (cluster) list() })
$("search").addEventListener("keydown", event => {
  const first = $("members").querySelector("tbody a")
  if (event.key === "Enter" && first) location.replace(first.href)
})
$("members").querySelectorAll("thead th").forEach((head, i) => {
  if (i > columns.length) return
  const sort = element("button", { type: "button", title: i ? "Highest first" : "Problems first" }, head.textContent)
  sort.addEventListener("click", () => {
    order = i ? i - 1 : undefined
    $("members").querySelectorAll("thead th").forEach(other => other.removeAttribute("aria-sort"))
    if (i) head.setAttribute("aria-sort", "descending")
    list()
  })
  head.replaceChildren(sort)
})
document.addEventListener("keydown", event => {
  if (event.target === $("search") || event.ctrlKey || event.metaKey || event.altKey) return
  const step = { ArrowDown: 1, ArrowRight: 1, ArrowUp: -1, ArrowLeft: -1 }[event.key]
  if (event.key === "/") {
    event.preventDefault()
    $("search").select()
  } else if (step) {
    event.preventDefault()
    const all = links(), from = all.indexOf(document.activeElement)
    const next = all[(from < 0 ? Math.max(0, all.findIndex(a => a.hasAttribute("aria-current"))) + (step < 0 ? -1 : 0) : from + step + all.length) % all.length]
    next?.focus()
    if (next) location.replace(next.getAttribute("href") ?? next.href.baseVal)
  }
})
document.addEventListener("click", async event => {
  if (event.target.dataset?.again !== undefined) {
    usage = {}
    show()
  }
  const node = event.target.dataset?.dismiss
  if (!node) return
  await fetch(`gone/${encodeURIComponent(node)}`, { method: "DELETE" })
  refresh()
})
document.addEventListener("visibilitychange", () => {
  clearTimeout(timer)
  if (!document.hidden) refresh()
})

refresh()
