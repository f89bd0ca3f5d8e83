// The order in which a link tries its servers. The list keeps its order, and each address of a name has its turn.
const { addressesOf, familyOf } = require('./network')
const { Deferred, after } = require('./waiting')

/**
 * @typedef {import('./settings').Server} Server
 * @typedef {Server & { address?: string, label: string, trouble: string }} Target without an address, trouble says why
 */

/** A name server that hangs delays an attempt for this long, if the name's last addresses are known. */
const REFRESH_TIMEOUT = 1000

/**
 * A lookup cannot be cancelled, and occupies one of the few threads of Node.js. So each name has one at a time.
 * @type {Map<string, Promise<string[]>>}
 */
const lookups = new Map()

class Servers {
  /** @param {(Server & { addresses?: string[], found?: string[] })[]} servers */
  constructor (servers) {
    /** The first address of the first server is the one in use. The latest lookup has given those in `found`. */
    this.list = servers.map(({ addresses = [], found = [], ...server }) => ({ ...server, addresses, found }))
    /** How many addresses of that server have had their turn. */
    this.turns = 0
  }

  /** The copy begins at the address in use. */
  copy () {
    return new Servers(this.list)
  }

  get name () {
    return this.list[0].name
  }

  /** The labels of all targets, beginning with the one in use. */
  get labels () {
    return this.list.flatMap((server) => server.addresses.length > 0 ? server.addresses.map((each) => labelOf(server, each)) : server.name)
  }

  get count () {
    return this.labels.length
  }

  /**
   * Reports whether something holds for all nodes. Of each name, the addresses of IPv4 or those of IPv6 are enough:
   * both stand for the same nodes, which often listen on only one kind.
   * @param {(label: string) => boolean} holds
   */
  every (holds) {
    return this.list.every((server) => server.addresses.map(familyOf).some((family) => {
      const addresses = server.addresses.filter((address) => familyOf(address) === family)
      return addresses.every((address) => holds(labelOf(server, address)))
    }))
  }

  /**
   * Looks the present server's name up again, and resolves to the target for the next attempt.
   * @param {number} patience
   * @returns {Promise<Target>}
   */
  async choose (patience) {
    const [server] = this.list

    // If the lookup fails, the last addresses stay. An answer that comes too late serves the next attempt.
    const updated = lookUp(server.host).then((found) => { server.found = found })
    const trouble = await troubleOf(updated, server.found.length > 0 ? REFRESH_TIMEOUT : patience)
    return { ...this.nextTarget(), trouble }
  }

  /** Puts the latest lookup into effect. That happens only here, so that `advance` leaves the address that was tried. */
  nextTarget () {
    const [server] = this.list
    server.addresses = merge(server.addresses, server.found)

    const { name, host, port, tls, url, addresses: [address] } = server
    return { name, host, port, tls, url, address, label: labelOf(server, address) }
  }

  /** Goes on to the next address, and to the next server after the last one. */
  advance () {
    const [server] = this.list
    server.addresses = rotate(server.addresses)

    this.turns++
    if (this.turns >= server.addresses.length) {
      this.list = rotate(this.list)
      this.turns = 0
    }
  }
}

/**
 * @param {Server} server
 * @param {string | undefined} address
 */
function labelOf ({ name, host }, address) {
  return address && address !== host ? `${name} at ${address}` : name
}

/**
 * @template T
 * @param {T[]} items
 */
function rotate (items) {
  return [...items.slice(1), ...items.slice(0, 1)]
}

/**
 * Known addresses keep their turns. New ones come first, in random order, so that a swarm spreads over the nodes.
 * @param {string[]} known
 * @param {string[]} found
 */
function merge (known, found) {
  const added = [...new Set(found)].filter((address) => !known.includes(address))
  const drawn = added.map((address) => ({ address, rank: Math.random() })).sort((a, b) => a.rank - b.rank)
  return [...alternateFamilies(drawn.map(({ address }) => address)), ...known.filter((address) => found.includes(address))]
}

/**
 * A network may drop all of IPv6 or IPv4 in silence. Several such attempts in a row would outlast a claim's lease.
 * @param {string[]} addresses
 */
function alternateFamilies (addresses) {
  const first = addresses.filter((address) => familyOf(address) === familyOf(addresses[0]))
  const second = addresses.filter((address) => !first.includes(address))
  return addresses.flatMap((_, i) => [first[i] ?? [], second[i] ?? []].flat())
}

/**
 * Resolves to why a lookup has not succeeded in time, or to an empty text.
 * @param {Promise<void>} lookup
 * @param {number} limit
 */
function troubleOf (lookup, limit) {
  /** @type {Deferred<string>} */
  const trouble = new Deferred()
  const cancel = after(limit, () => trouble.resolve('the name server does not answer'))
  lookup.then(() => trouble.resolve(''), (error) => trouble.resolve(error.message))
  return trouble.promise.finally(cancel)
}

/** @param {string} host */
async function lookUp (host) {
  if (familyOf(host)) return [host]

  const lookup = lookups.get(host) ?? addressesOf(host).finally(() => lookups.delete(host))
  lookups.set(host, lookup)
  return lookup
}

module.exports = { Servers }
