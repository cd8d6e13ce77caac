// The panel for the selected node or problem: the cause, the remedy, and statistics compared with nodes of the same role.

import { clock, duration, element, link, linkTo, milliseconds, number, percent, size } from "./dom.js"
import { nodeHistory } from "./history.js"

export const shown = 7 // the number of problems that are listed; the rest are collapsed

// details returns the advice and the statistics as separate lists of elements, so that updating the statistics doesn't clear a selection in the
// advice. Users copy commands from it.
export function details(cluster, trends, { node, kind }) {
  const m = cluster.members.find(m => m.node === node)
  const mine = cluster.problems.filter(p => p.nodes.includes(node) || !node && p.kind === kind)
  const chosen = mine.find(p => p.kind === kind) ?? mine[0]
  const alike = mine.filter(p => p.kind === chosen.kind) // problems of one kind share a link
  const own = alike.flatMap(p => p.each?.filter(one => one.nodes[0] === (node || p.nodes[0])) ?? p)
  const others = mine.filter(p => !alike.includes(p))
  const advice = [element("h2", {}, m?.node ?? node ?? "")]
  if (chosen) advice.push(...own.flatMap(p => explain(p, own.length > 1 || p !== chosen || cluster.problems.indexOf(p) >= shown)))
  else if (node && !m) advice.push(element("p", { class: "soft" }, "This node isn't connected."))
  else if (m?.figures) advice.push(element("p", { class: "soft" }, "No problem was found on this node."))
  if (others.length > 0) {
    advice.push(element("h3", {}, "Other problems"), element("ul", {}, ...others.map(p => element("li", {}, element("a", { href: linkTo(node, p.kind) }, p.text)))))
  }
  return [advice, m ? [...nodeHistory(trends, node), ...figures(m, cluster), ...facts(m, cluster)] : []]
}

// explain renders a problem. It includes the headline only if repeat is true, because the list usually shows it already.
function explain(p, repeat) {
  return [
    repeat && element("p", { class: "what" }, p.text),
    element("h3", {}, "Why"), element("p", {}, p.why),
    p.stack && element("ol", { class: "stack" }, ...p.stack.map(line => element("li", {}, element("code", {}, line)))),
    element("h3", {}, "What to do"), element("p", {}, p.fix),
    ...(p.run ?? []).map(line => element("code", { class: line.startsWith("#") ? "run soft" : "run" }, line)),
    p.gone && element("button", { type: "button", "data-dismiss": p.nodes[0] }, "Dismiss: this node is no longer needed"),
  ].filter(Boolean)
}

// columns describes the statistics of a node: a label, a getter, a formatter, and the smallest difference from its peers that is highlighted.
export const columns = [
  ["CPU", f => f.cpu, percent, 20], ["Memory", f => f.memory, size, 100e6], ["Errors/s", f => f.errors, number, 0.5],
  ["Blocked processes", f => f.blocked, number, 5], ["Longest mailbox", f => f.mailbox, number, 100], ["Processes", f => f.processes, number, 1000],
]

function figures(m, cluster) {
  if (!m.figures || m.status !== "up") return []
  const peers = cluster.members.filter(other => other.role === m.role && other !== m && other.figures)
  const rows = [...columns, ["Run queue", f => f.waiting, number, 10]].map(([label, value, format, matters]) => {
    const mine = value(m.figures), usual = median(peers.map(peer => value(peer.figures)).filter(n => n !== undefined))
    const off = usual !== undefined && mine > 2 * usual + matters
    return row(label, mine === undefined ? "" : format(mine), usual === undefined ? "" : format(usual), off)
  })
  const versions = new Set(peers.map(peer => peer.figures.version))
  const usual = versions.size === 1 ? [...versions][0] ?? "" : versions.size > 1 ? "various" : ""
  const age = f => (Date.parse(cluster.time) - Date.parse(f.started)) / 1000
  const ages = median(peers.map(peer => age(peer.figures)))
  if (m.figures.version) rows.push(row("Version", m.figures.version, usual, versions.size === 1 && usual !== m.figures.version))
  rows.push(row("Uptime", duration(age(m.figures)), ages === undefined ? "" : duration(ages), ages > 3600 && age(m.figures) < ages / 10))
  return [
    element("h3", {}, peers.length > 0 ? `Compared with ${peers.length === 1 ? peers[0].label : `${peers.length} similar nodes`}` : "Statistics"),
    element("table", {}, peers.length > 0 && element("thead", {}, element("tr", {}, element("td"), element("th", { scope: "col" }, m.label.length > 16 ? "this node" : m.label),
      element("th", { scope: "col" }, peers.length === 1 ? peers[0].label : "others"))), element("tbody", {}, ...rows)),
  ]
}

const row = (label, mine, usual, off) => element("tr", {}, element("th", { scope: "row" }, label), element("td", { class: off && "off" }, mine), element("td", { class: "soft" }, usual))

const median = list => list.toSorted((a, b) => a - b)[Math.floor(list.length / 2)]

function facts(m, cluster) {
  const unseen = cluster.gaps.flatMap(gap => gap.nodes.includes(m.node) ? gap.others : gap.others.includes(m.node) ? gap.nodes : [])
  const rows = [
    ["OTP release", m.otp_release], ["Round trip", m.rtt_ms === undefined ? "" : milliseconds(m.rtt_ms)], ["Address", m.address],
    ["Discovered by", (m.sources ?? []).map(name => name === "mesh" ? "other members" : name).join(", ")],
    ["Last down", m.last_down && clock(m.last_down)], ["Not connected to", ...unseen.slice(0, 5).flatMap((name, i) => [i ? ", " : "", link(name)])],
  ].filter(([, ...value]) => value.some(Boolean))
  return [element("dl", {}, ...rows.flatMap(([term, ...value]) => [element("dt", {}, term), element("dd", {}, ...value)]))]
}
