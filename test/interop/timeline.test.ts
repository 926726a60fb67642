// The timeline of a partition and a merge, opened in a headless Chromium: what can be seen, and what the keys do.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, beforeEach, describe, it } from 'node:test'
import { timelineHead, writeTimeline } from '../../src/cli/sim/replay.js'
import type { ScheduledFault } from '../../src/sim/faults.js'
import { runScenario } from '../../src/sim/run.js'
import { generateScenario } from '../../src/sim/scenario.js'
import { TimelineCollector } from '../../src/sim/timeline/collect.js'
import { unless } from '../support/requirements.js'
import { Chromium } from '../support/tools/chromium.js'

const skip = unless('chromium')
const HOSTILE = '</script><img src=x onerror="window.broken=1"><b>bold</b>'
const DEADLINE_MS = 120_000

interface Seen {
  readonly kind: string
  readonly ring: string | null
  readonly colour: string | null
  readonly fill: string
  readonly label: string
}

/** A page expression that returns the phases of a lane from left to right, as drawn. */
function phasesOf(lane: number): string {
  return `[...document.querySelectorAll('[data-lane="${lane}"] [data-kind]')]
    .filter(element => element.querySelector('.block'))
    .sort((a, b) => a.getBoundingClientRect().left - b.getBoundingClientRect().left)
    .map(element => ({
      kind: element.dataset.kind,
      ring: element.dataset.ring ?? null,
      colour: element.dataset.colour ?? null,
      fill: getComputedStyle(element.querySelector('.block')).fill,
      label: element.getAttribute('aria-label'),
    }))`
}

/** A page expression that returns the labels of one kind of mark in a lane. */
function labelsOf(lane: number | 'cluster', kind: string): string {
  return `[...document.querySelectorAll('[data-lane="${lane}"] [data-kind="${kind}"] text')].map(each => each.textContent)`
}

const SELECTED = `document.querySelector('.selected')?.getAttribute('aria-label') ?? null`
const FOCUSED = `document.activeElement?.getAttribute('aria-label') ?? null`
const DETAILS = `document.querySelector('.details').innerText`
const CURRENT = `document.querySelector('.line.current .what')?.textContent ?? null`
const SHOWN = `parseFloat(document.querySelector('.tools .span').textContent) * (/ ms/.test(document.querySelector('.tools .span').textContent) ? 1 : 1000)`

/** A page expression that returns the overlapping texts of the drawing. */
const OVERLAPS = `(() => {
  const texts = [...document.querySelectorAll('.chart text')].filter(each => each.textContent !== '')
  const boxes = texts.map(each => [each.textContent, each.getBoundingClientRect()])
  return boxes.flatMap(([text, a], i) => boxes.slice(i + 1)
    .filter(([, b]) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 2 && b.top < a.bottom - 2)
    .map(([other]) => text + ' / ' + other))
})()`

describe("the simulator's HTML timeline of a partition and a merge", { skip, timeout: DEADLINE_MS }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-timeline-'))
  let page: Chromium

  before(async () => {
    const scenario = {
      ...generateScenario(7, { nodes: 3, faults: [], engine: 'node', firstSeq: 0, mixedByteOrder: false }),
      nodeIds: [1, 2, 3],
      startMs: [0, 1, 2],
      faults: [{ atMs: 1500, fault: { kind: 'partition', sides: [[0, 1], [2]], forMs: 2500 } }] as const,
      faultEndMs: 5500,
    }
    const collector = new TimelineCollector(scenario.nodeIds)
    const result = runScenario(scenario, { observe: collector.observe })
    assert.deepEqual(result.violations, [])
    collector.observe({ kind: 'text', nodeId: 0, time: result.virtualMs, text: HOSTILE })
    const file = join(folder, 'run.html')
    writeTimeline(file, collector.finish({ ...timelineHead(result, [HOSTILE, HOSTILE]), title: HOSTILE }))
    page = await Chromium.start()
    await page.open(file)
  })

  after(async () => {
    await page?.close()
    rmSync(folder, { recursive: true, force: true })
  })

  it('has a lane per node, and one for the cluster', async () => {
    const lanes = await page.evaluate<string[]>(
      `[...document.querySelectorAll('[data-lane]')].map(each => each.dataset.lane)`,
    )
    assert.deepEqual(lanes, ['cluster', '1', '2', '3'])
    const names = await page.evaluate<string[]>(
      `[...document.querySelectorAll('.lanename')].map(each => each.textContent)`,
    )
    assert.deepEqual(names, ['node 1', 'node 2', 'node 3'])
  })

  it('colours the sides of the partition differently, and the merged ring uniformly', async () => {
    const lanes: Seen[][] = []
    for (const lane of [1, 2, 3]) {
      const phases = await page.evaluate<Seen[]>(phasesOf(lane))
      lanes.push(phases.filter(({ kind, label }) => kind === 'operational' && /for \d+\.\d+ (s|ms)/.test(label)))
    }
    const [one, two, three] = lanes.map(lane => lane.slice(-3)) as [Seen[], Seen[], Seen[]]
    for (const [i, alike] of [true, false, true].entries()) {
      assert.equal(one[i]!.ring, two[i]!.ring)
      assert.equal(one[i]!.fill, two[i]!.fill)
      assert.equal(one[i]!.ring === three[i]!.ring, alike, `configuration ${i}`)
      assert.equal(one[i]!.colour === three[i]!.colour, alike, `configuration ${i}`)
      assert.equal(one[i]!.fill === three[i]!.fill, alike, `configuration ${i}`)
    }
    for (const lane of lanes) assert.equal(new Set(lane.slice(-3).map(({ fill }) => fill)).size, 3)
    assert.match(one[1]!.label, /Operational in 1\.[0-9a-f]+/)
  })

  it('shows the partition with its sides, and the failures that the nodes detected', async () => {
    const faults = await page.evaluate<string[]>(
      `[...document.querySelectorAll('[data-lane="cluster"] [data-item^="f"]')].map(each => each.querySelector('text').textContent)`,
    )
    assert.deepEqual(faults, ['partition {1 2} | {3}'])
    const sides = await page.evaluate<string[]>(
      `[...document.querySelectorAll('.sidetext')].map(each => each.textContent)`,
    )
    assert.deepEqual(sides, ['A', 'A', 'B'])
    assert.deepEqual(await page.evaluate(labelsOf(1, 'declared')), ['3 failed'])
    assert.deepEqual(await page.evaluate(labelsOf(2, 'declared')), ['3 failed'])
    assert.deepEqual(await page.evaluate(labelsOf(3, 'declared')), ['1 2 failed'])
    assert.deepEqual(await page.evaluate(labelsOf('cluster', 'milestone')), ['faults end', 'settled'])
    // Where one node misses the token and says so, the other of its side may follow without having missed it yet.
    const losses = await page.evaluate<string[]>(
      `[...document.querySelectorAll('[data-kind="tokenLost"]')].map(each => each.closest('[data-lane]').dataset.lane)`,
    )
    assert.ok(losses.includes('3') && losses.length >= 2, losses.join(' '))
    for (const lane of [1, 2, 3]) {
      const kinds = (await page.evaluate<Seen[]>(phasesOf(lane))).map(({ kind }) => kind)
      assert.ok(kinds.includes('gather'), kinds.join(' '))
      // One shape per ring, of very many bars.
      const bars = await page.evaluate<number[]>(
        `[...document.querySelectorAll('[data-lane="${lane}"] .packets')].map(each => each.getAttribute('d').split('M').length - 1)`,
      )
      assert.ok(bars.length >= 3 && Math.max(...bars) > 50, bars.join(' '))
    }
  })

  it('has no overlapping labels at any zoom level', async () => {
    for (let zoom = 0; zoom < 4; zoom++) {
      assert.deepEqual(await page.evaluate(OVERLAPS), [], `zoom ${zoom}`)
      await page.evaluate(`document.querySelector('[aria-label="Zoom in"]').click()`)
      await page.frame()
    }
    await page.evaluate(`document.querySelector('[aria-label="Show the whole run"]').click()`)
    await page.frame()
  })

  it('lets the arrow keys select faults and the lanes below them', async () => {
    await page.evaluate(`document.querySelector('.scroll').focus()`)
    await page.press('ArrowRight')
    assert.match(await page.evaluate(SELECTED), /^cluster, Partition \{1 2\} \| \{3\}/)
    assert.equal(await page.evaluate(FOCUSED), await page.evaluate(SELECTED))
    assert.match(await page.evaluate(DETAILS), /A: 1 2\s+B: 3/)
    assert.match(await page.evaluate(CURRENT), /^partition \{1 2\} \| \{3\}/)
    await page.press('ArrowDown')
    const before = await page.evaluate<string>(SELECTED)
    assert.match(before, /^node 1, Operational in 1\./)
    await page.press('ArrowRight')
    await page.press('ArrowRight')
    assert.match(await page.evaluate(SELECTED), /^node 1, GATHER/)
    const details = await page.evaluate<string>(DETAILS)
    assert.match(details, /installed\s+1\.[0-9a-f]+ \{1 2 3\}/)
    assert.match(details, /declares 3 failed: no consensus with them within the consensus timeout/)
    await page.press('ArrowLeft')
    assert.match(await page.evaluate(SELECTED), /^node 1, Token lost/)
    await page.press('ArrowLeft')
    assert.equal(await page.evaluate(SELECTED), before)
    await page.press('ArrowDown')
    assert.match(await page.evaluate(SELECTED), /^node 2, Operational/)
    await page.press('End')
    assert.match(await page.evaluate(SELECTED), /^node 2, Operational in 1\./)
    assert.match(await page.evaluate(DETAILS), /members\s+1 2 3/)
    assert.equal(await page.evaluate(FOCUSED), await page.evaluate(SELECTED))
  })

  it('zooms and pans with keys and the mouse wheel, and resets to the whole run', async () => {
    const whole = await page.evaluate<number>(SHOWN)
    await page.press('+')
    const nearer = await page.evaluate<number>(SHOWN)
    assert.ok(nearer < whole * 0.7, `${whole} ${nearer}`)
    await page.press('-')
    assert.ok(Math.abs((await page.evaluate<number>(SHOWN)) - whole) < 20)
    await page.wheel(500, 400, -120)
    assert.ok((await page.evaluate<number>(SHOWN)) < whole)
    await page.press('p')
    assert.match(await page.evaluate(SELECTED), /^cluster, Partition/)
    await page.press('Enter')
    // The fault lasts 2.5 s and has some room on both sides.
    assert.equal(await page.evaluate<number>(SHOWN), 4500)
    await page.press('0')
    assert.equal(await page.evaluate<number>(SHOWN), whole)
    await page.press('Escape')
    assert.equal(await page.evaluate(SELECTED), null)
    assert.match(await page.evaluate(DETAILS), /Select anything/)
  })

  it('selects an item when the user clicks it, or clicks its line in the event log', async () => {
    const middle = (selector: string) =>
      page.evaluate<{ x: number; y: number }>(`(() => {
        const box = document.querySelector('${selector}').getBoundingClientRect()
        return { x: box.left + box.width / 2, y: box.top + box.height / 2 }
      })()`)
    const fault = await middle('[data-lane="cluster"] [data-item^="f"] rect')
    await page.hover(fault.x, fault.y)
    assert.match(await page.evaluate(`document.querySelector('.tip').innerText`), /Partition \{1 2\} \| \{3\}/)
    await page.click(fault.x, fault.y)
    assert.match(await page.evaluate(SELECTED), /^cluster, Partition/)
    await page.evaluate(
      `[...document.querySelectorAll('.line')].find(each => /declares 1 2 failed/.test(each.textContent)).click()`,
    )
    await page.frame()
    assert.match(await page.evaluate(SELECTED), /^node 3, Declared failed: Declares 1 2 failed: no consensus/)
  })

  it('never interprets text as markup, and logs no browser errors', async () => {
    assert.equal(await page.evaluate(`document.querySelectorAll('img, .line b, header b').length`), 0)
    assert.equal(await page.evaluate(`window.broken === undefined`), true)
    assert.equal(await page.evaluate(`document.title`), HOSTILE)
    assert.equal(
      await page.evaluate(`document.querySelector('.lines .line:last-child .what').textContent !== ''`),
      true,
    )
    assert.equal(await page.evaluate(`[...document.querySelectorAll('.what')].at(-1).textContent`), HOSTILE)
    assert.deepEqual(page.complaints, [])
  })
})

/** A page expression that tells whether the middle of an element is on the screen and within its panel. */
function isSeen(element: string): string {
  return `(element => {
    const { left, top, width, height } = element.getBoundingClientRect()
    return height > 0 && element.closest('.chart, .lines, .details')
      .contains(document.elementFromPoint(left + width / 2, top + height / 2))
  })(${element})`
}

const LINES = `[...document.querySelectorAll('.line')].filter(each => each.checkVisibility())`

for (const [width, height] of [
  [1280, 720],
  [390, 844],
] as const) {
  describe(`the simulator's HTML timeline in a window of ${width} px`, { skip, timeout: DEADLINE_MS }, () => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-timeline-'))
    let page: Chromium

    before(async () => {
      for (const nodes of [5, 16]) {
        const scenario = generateScenario(44, { nodes, faults: ['partition'], engine: nodes === 5 ? 'node' : 'ring' })
        const collector = new TimelineCollector(scenario.nodeIds)
        const result = runScenario(scenario, { observe: collector.observe })
        writeTimeline(join(folder, `${nodes}.html`), collector.finish(timelineHead(result, [])))
      }
      page = await Chromium.start({ width, height })
    })

    beforeEach(() => page.open(join(folder, '5.html')))

    after(async () => {
      await page?.close()
      rmSync(folder, { recursive: true, force: true })
    })

    async function clickOn(element: string) {
      await page.evaluate(`${element}.scrollIntoView({ block: 'center' })`)
      await page.frame()
      const { x, y } = await page.evaluate<{ x: number; y: number }>(`${element}.getBoundingClientRect().toJSON()`)
      await page.click(x + 8, y + 8)
    }

    async function filter(text: string) {
      await clickOn(`document.querySelector('.story input')`)
      for (const key of text) await page.press(key)
    }

    it('shows only the lines that match the filter, and all lines once it is empty', async () => {
      const all = await page.evaluate<number>(`${LINES}.length`)
      await filter('settled')
      const lines = await page.evaluate<string[]>(`${LINES}.map(each => each.textContent)`)
      assert.equal(lines.length, 1)
      assert.match(lines[0]!, /settled/)
      assert.equal(await page.evaluate(isSeen(`${LINES}[0]`)), true)
      await page.evaluate(`{
        const input = document.querySelector('.story input')
        input.value = ''
        input.dispatchEvent(new Event('input'))
      }`)
      assert.equal(await page.evaluate(`${LINES}.length`), all)
    })

    it('draws the side letters of overlapping partitions next to each other', async () => {
      const letters = `[...document.querySelectorAll('.sidetext')].filter(each => ${isSeen('each')})
        .map(each => each.textContent).sort().join('')`
      // A partition that is too narrow for a letter of its own has none.
      assert.equal(await page.evaluate(letters), width === 390 ? 'ABBCC' : 'AAAABBBCCC')
      assert.deepEqual(await page.evaluate(OVERLAPS), [])
      for (const key of 'nn') await page.press(key)
      await page.press('Enter')
      assert.equal(await page.evaluate(letters), 'AAAABBBCCC')
      assert.deepEqual(await page.evaluate(OVERLAPS), [])
      assert.equal(await page.evaluate(`document.documentElement.scrollWidth <= innerWidth`), true)
    })

    it('takes keys at once, and after a click on a button or a line', async () => {
      const whole = await page.evaluate<number>(SHOWN)
      await page.press('+')
      assert.ok((await page.evaluate<number>(SHOWN)) < whole)
      await clickOn(`document.querySelector('[aria-label="Zoom in"]')`)
      await page.press('0')
      assert.equal(await page.evaluate(SHOWN), whole)
      await clickOn(`${LINES}[0]`)
      await page.press('n')
      assert.match(await page.evaluate(SELECTED), /^cluster, Partition/)
    })

    it('leaves their own keys to the filter, the buttons and the story', async () => {
      const whole = await page.evaluate<number>(SHOWN)
      await filter('n+')
      assert.equal(await page.evaluate(`document.querySelector('.story input').value`), 'n+')
      assert.deepEqual([await page.evaluate(SELECTED), await page.evaluate(SHOWN)], [null, whole])
      await page.open(join(folder, '5.html'))
      await page.press('n')
      await page.evaluate(`document.querySelector('[aria-label="Next fault"]').focus()`)
      await page.press('Enter')
      assert.match(await page.evaluate(SELECTED), /^cluster, Partition \{2 1 3\}/)
      await clickOn(`${LINES}[0]`)
      await page.press('ArrowDown')
      assert.equal(await page.evaluate(`document.querySelector('.line.current').id`), 'line1')
      assert.equal(await page.evaluate(`document.activeElement.className`), 'lines')
    })

    it('scrolls to the node of a selected line', async () => {
      await page.open(join(folder, '16.html'))
      await filter('starts')
      for (const place of [-1, 0]) {
        const name = `[...document.querySelectorAll('.lanename')].at(${place})`
        const line = `${LINES}.find(each => each.querySelector('.who').textContent === ${name}.textContent)`
        // On a narrow screen, the story is below the last lane.
        if (width > 390 || place === 0) assert.equal(await page.evaluate(isSeen(name)), false)
        await clickOn(line)
        assert.equal(await page.evaluate(isSeen(name)), true)
        assert.equal(await page.evaluate(isSeen(`document.querySelector('.selected')`)), true)
      }
    })

    it('says in the details of a ring why it was formed', async () => {
      const why = `[...document.querySelectorAll('dt')].find(each => each.textContent === 'why formed').nextSibling`
      await clickOn(`document.querySelector('[data-lane="1"] [data-kind="operational"][data-ring="1.15"]')`)
      assert.match(
        await page.evaluate(`${why}.innerText`),
        /^the token was lost .*; declares 2 3 4 failed: no consensus/,
      )
      await filter('operational in 1.19')
      await clickOn(`${LINES}[0]`)
      assert.equal(await page.evaluate(`${why}.innerText`), 'foreign message in operational state')
      assert.equal(await page.evaluate(isSeen(why)), true)
      assert.deepEqual(page.complaints, [])
    })
  })
}

describe("the simulator's HTML timeline of a run with many faults", { skip, timeout: DEADLINE_MS }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-timeline-'))
  after(() => rmSync(folder, { recursive: true, force: true }))

  it('stays readable and small by merging items that are too close together', async () => {
    // Short faults, close upon each other, on many nodes.
    const faults = Array.from({ length: 60 }, (_, i) => ({
      atMs: 1500 + i * 100,
      fault: { kind: 'partition', sides: [[i % 12], [(i + 1) % 12, (i + 5) % 12]], forMs: 350 },
    })) as ScheduledFault[]
    const scenario = {
      ...generateScenario(7, { nodes: 12, faults: [], engine: 'ring', mixedByteOrder: false }),
      faults,
      faultEndMs: 8000,
    }
    const collector = new TimelineCollector(scenario.nodeIds)
    const result = runScenario(scenario, { observe: collector.observe })
    assert.ok(result.installations > 60, `${result.installations} installations`)
    const file = join(folder, 'run.html')
    assert.ok(writeTimeline(file, collector.finish(timelineHead(result, []))) < 5_000_000)
    const page = await Chromium.start()
    try {
      await page.open(file)
      assert.equal(await page.evaluate(`document.querySelectorAll('[data-lane]').length`), 13)
      assert.ok(
        (await page.evaluate<number>(`document.querySelectorAll('[data-count], [data-kind="several"]').length`)) > 10,
      )
      assert.ok((await page.evaluate<number>(`document.querySelectorAll('.chart *').length`)) < 12_000)
      assert.deepEqual(await page.evaluate(OVERLAPS), [])
      assert.deepEqual(page.complaints, [])
    } finally {
      await page.close()
    }
  })
})
