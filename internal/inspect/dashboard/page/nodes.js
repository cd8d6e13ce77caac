// Shows the nodes of the cluster. Up to three are drawn as a ring with their connections, and larger clusters are listed by role.

import { cuts, pairsApart } from "./cuts.js"
import { element, fontOf, linkTo, percent, shape, size } from "./dom.js"

const maxNamed = 120 // in larger clusters, healthy nodes are shown without names

// problemOf returns the worst problem of each node.
export function problemOf(problems) {
  const worst = new Map()
  for (const p of problems) {
    for (const node of p.nodes) {
      if (!worst.has(node)) worst.set(node, p.each?.find(one => one.nodes[0] === node) ?? p)
    }
  }
  return worst
}

// nodes renders the members. selected is the name of a node, and found is the set of names that match the search, or undefined.
export function nodes(section, cluster, selected, found) {
  const worst = problemOf(cluster.problems)
  const all = cluster.members.map(m => ({ ...m, problem: worst.get(m.node), faded: found && !found.has(m.node) }))
  const width = section.clientWidth - 34
  return all.length <= 3 && ring(all, cluster, selected, width) || [cuts(cluster, width), ...groups(all, selected)].filter(Boolean)
}

const collator = new Intl.Collator("en", { numeric: true })

// byName compares members, so that those with the same role are together, and web2 comes before web10.
export const byName = (a, b) => collator.compare(a.role, b.role) || collator.compare(a.node, b.node)

// attributes returns the attributes of a node's link, which are the same in the ring and in the lists.
function attributes(m, selected) {
  const level = m.problem?.level ?? ""
  return {
    class: `node ${level}${m.faded ? " faded" : ""}${m.figures || m.problem ? "" : " quiet"}`, href: linkTo(m.node), tabindex: m.node === selected ? 0 : -1,
    "aria-current": m.node === selected && "true", "aria-label": `${m.node}${m.problem ? ", " + m.problem.note : ""}`,
  }
}

// name returns the text for a node. A missing node is shown with its full name, so that users can find its host.
const name = m => m.status === "up" ? m.label : m.node

// ring draws the nodes in a circle. It returns undefined if their names don't fit.
function ring(all, cluster, selected, width) {
  const ruler = fontOf("600 14px")
  const height = all.length === 1 ? 110 : 150 + all.length * 20
  const middle = { x: width / 2, y: height / 2 }
  const widths = all.map(m => Math.max(ruler.measureText(name(m)).width, ruler.measureText(note(m)).width))
  const reach = { x: Math.min(width / 2 - Math.max(...widths) / 2 - 8, height * 0.75), y: all.length === 1 ? 0 : height / 2 - 54 }
  const spots = all.map((_, i) => {
    const turn = 2 * Math.PI * (i + 0.5) / all.length
    return { x: middle.x + (all.length === 1 ? 0 : reach.x) * Math.sin(turn), y: middle.y - reach.y * Math.cos(turn) }
  })
  const boxes = spots.map(({ x, y }, i) => ({ x, y: y < middle.y ? y - 22 : y + 34, width: widths[i] }))
  const clash = boxes.some((a, i) => boxes.some((b, j) => i < j && Math.abs(a.x - b.x) < (a.width + b.width) / 2 + 12 && Math.abs(a.y - b.y) < 40))
  if (clash || reach.x < 40) return
  const apart = (a, b) => pairsApart(cluster).some(({ nodes, others }) => nodes.includes(a) && others.includes(b) || nodes.includes(b) && others.includes(a))
  let mesh = "", broken = ""
  for (let i = 0; i < all.length; i++) {
    for (let j = i + 1; j < all.length; j++) {
      if (all[i].status !== "up" || all[j].status !== "up" || all[i].kind === "hidden" || all[j].kind === "hidden") continue
      const line = `M${at(spots[i])}L${at(spots[j])}`
      if (apart(all[i].node, all[j].node)) broken += line
      else if (!cluster.no_inspect || all[i].kind === "self" || all[j].kind === "self") mesh += line
    }
  }
  return [shape("svg", { class: "ring", viewBox: `0 0 ${width} ${height}`, width, height, role: "presentation" },
    shape("path", { class: "mesh", d: mesh }), shape("path", { class: "cut", d: broken }),
    ...all.map((m, i) => {
      const { x, y } = spots[i], above = y < middle.y && all.length > 1
      return shape("a", attributes(m, selected), shape("title", {}, m.node), mark(m, x, y),
        shape("text", { x, y: y + (above ? -33 : 28) }, name(m)), shape("text", { class: "note", x, y: y + (above ? -17 : 45) }, note(m)))
    }))]
}

const at = ({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`

// mark returns a circle for a healthy node and a diamond for a node with a problem, so that color isn't the only cue.
function mark(m, x, y) {
  if (!m.problem) return shape("circle", { cx: x, cy: y, r: 10 })
  return shape("path", { class: "mark", d: `M${x} ${y - 13}l13 13l-13 13l-13 -13z` })
}

function note(m) {
  if (m.problem) return m.problem.note
  if (!m.figures) return m.kind === "self" ? "this node" : m.kind === "hidden" ? "hidden" : ""
  return [percent(m.figures.cpu), size(m.figures.memory)].filter(Boolean).join(" · ")
}

// groups lists the nodes by role.
function groups(all, selected) {
  const roles = [...Map.groupBy(all, m => m.role)]
  const longest = Math.max(...all.filter(m => !m.problem).map(m => m.label.length), 4)
  return roles.map(([role, members]) => {
    const sides = members.find(m => m.problem?.sides)?.problem.sides ?? []
    const split = sides.length > 0 && members.every(m => sides.flat().includes(m.node))
    const parts = split ? sides.map(side => members.filter(m => side.includes(m.node))) : [members]
    const list = element("div", { class: split ? "sides" : "" }, ...parts.map(part => {
      const dots = all.length > maxNamed ? part.filter(m => !m.problem && m.node !== selected && (m.faded !== false)) : []
      const named = part.filter(m => !dots.includes(m)), flagged = named.filter(m => m.problem), others = named.filter(m => !m.problem)
      const grid = element("div", { class: "chips grid" }, ...others.map(m => chip(m, selected)))
      grid.style.setProperty("--wide", `${longest}ch`)
      return element("div", {}, flagged.length > 0 && element("div", { class: "chips" }, ...flagged.map(m => chip(m, selected))),
        others.length > 0 && grid,
        dots.length > 0 && element("div", { class: "dots" }, ...dots.map(m => element("a", { ...attributes(m, selected), title: m.node }))))
    }))
    return element("div", { class: "group" }, element("h3", {}, `${role} `, element("span", {}, members.length)), list)
  })
}

const chip = (m, selected) => element("a", { ...attributes(m, selected), title: m.node }, element("span", {}, name(m)), m.problem && element("small", {}, m.problem.note))
