// The package's API. All times are in milliseconds.

/**
 * Resolves once a node with a quorum has let the client in. Servers are `host:port`, or URLs with `mqtt`, `mqtts`, `ws` or
 * `wss`; a browser has only the last two. They are tried in their order. In Node.js, each address of a name is a server; those
 * are tried in random order.
 */
export function connect(servers: string | readonly string[], options?: ConnectOptions): Promise<Client>

export type Payload = string | Uint8Array
/** A repeated name has an array of its values. */
export type Properties = Record<string, string | string[]>

export interface WaitOptions {
  /** By default that of `connect`, or 30,000. `Infinity` waits without a limit. */
  timeout?: number
  signal?: AbortSignal
}

export interface ConnectOptions extends WaitOptions {
  /** By default, the first node assigns one. No two processes may share one. */
  clientId?: string
  username?: string
  /** A function is asked before each connection. */
  password?: Payload | (() => Payload | Promise<Payload>)
  /** Turns on TLS for all servers. `true` trusts the authorities of Node.js. A browser takes no settings. */
  tls?: boolean | TlsOptions
  /** Published whenever the connection ends without `close`, also in a failover. */
  will?: { topic: string, payload: Payload, retain?: boolean }
  /** 5,000 by default; rounded up to seconds. The client leaves a node that is silent for 1.5 times as long. */
  keepAlive?: number
  /** Called for each connection that begins, ends or cannot be made. */
  onStatus?: (status: Status) => void
  /** Gets the errors that no call can throw, such as those of jobs. By default they go to standard error. */
  onError?: (error: unknown) => void
}

/** Certificates and keys are contents in PEM, not paths. */
export interface TlsOptions {
  ca?: Payload | Payload[]
  cert?: Payload
  key?: Payload
  passphrase?: string
  /** The name that the certificate must have, if it is not the server's host. */
  servername?: string
}

export interface Status {
  connected: boolean
  server: string
  error?: FoxMQError
}

export interface Writer {
  /** Resolves when the cluster has ordered the message. The version is missing at QoS 0. */
  publish(topic: string, payload: Payload, options?: PublishOptions): Promise<{ version?: string }>
  /** Retains the payload if the topic has no value, and resolves to whether it did. */
  first(topic: string, payload: Payload, options?: Omit<PublishOptions, 'retain' | 'qos' | 'delay' | 'timer'>): Promise<boolean>
  /** Answers a message or job that has a `responseTopic`, and resolves when the cluster has ordered the reply. */
  reply(request: Message, payload: Payload, options?: ReplyOptions): Promise<{ version?: string }>
  /** Reads up to 16 topics, and retains what `change` returns unless one has changed. Otherwise it begins again. */
  transact(topics: readonly string[], change: Transaction, options?: WaitOptions): Promise<Writes>
}

export interface Client extends Writer {
  readonly clientId: string
  /** The present server, as it was given; undefined between connections. */
  readonly server: string | undefined
  /** Resolves when the client has ended: to the cause, unless that was `close`. */
  readonly closed: Promise<FoxMQError | undefined>

  get(topic: string, options?: WaitOptions): Promise<Message | undefined>
  /** Resolves to the retained messages at one moment, by topic, oldest first. */
  list(filter: string, options?: WaitOptions): Promise<Map<string, Message>>
  /** Publishes a message, and resolves to the first reply. If it was sent but none comes in time, the code is `unknown`. */
  request(topic: string, payload: Payload, options?: RequestOptions): Promise<Message>
  /** Yields the retained messages, and then the new ones. The signal also ends the subscription. */
  subscribe(filter: string, options?: SubscribeOptions): Promise<Stream<Message>>
  /** Resolves when `values` is complete. The signal also ends the watch. */
  watch(filter: string, options?: WaitOptions): Promise<Watch>
  /** Retains a value for as long as this client is connected. */
  own(topic: string, payload: Payload, options?: WaitOptions): Promise<Owned>
  /** Like `first`, but a won bid lasts only as long as this client is connected. Resolves to undefined if it has lost. */
  ownFirst(topic: string, payload: Payload, options?: WaitOptions): Promise<Bid | undefined>
  /** Waits in line, by default without a limit. After a reconnect, the claim is resumed if nobody else has held it. */
  claim(name: string, options?: ClaimOptions): Promise<Claim>
  /**
   * Runs `lead` under the claim, and releases it. This claim ends with its connection; the client then gets the name
   * back and runs `lead` again. The signal also aborts `claim.signal`.
   */
  claim<T>(name: string, lead: (claim: Claim) => T | Promise<T>, options?: ClaimOptions): Promise<T>
  /** Resolves when the worker has joined the queue. The signal also stops the worker. */
  work(queue: string, handler: (job: Job) => unknown, options?: WorkOptions): Promise<Worker>
  /** Gives running jobs and pending publishes time to finish, 5,000 by default, and then ends everything. */
  close(options?: WaitOptions): Promise<void>
}

export interface PublishOptions extends WaitOptions {
  retain?: boolean
  /** 1 by default. A message at QoS 0 is neither confirmed nor sent again. */
  qos?: 0 | 1
  /** Conditions, such as a version or `absent`. */
  if?: string | readonly string[]
  /** Your own `foxmq-once` ID, instead of a random one. */
  once?: string
  /** The message's lifetime; rounded up to seconds. */
  expiry?: number
  /** Retains the message for this long. Subscribers are told of its deletion. */
  until?: number
  /** The cluster publishes the message this much later. */
  delay?: number
  /** Names a delayed message, which replaces the waiting one of that name. */
  timer?: string
  contentType?: string
  responseTopic?: string
  correlationData?: Payload
  /** User properties, including instructions such as `foxmq-cancel`. */
  properties?: Properties
}

/** As in `PublishOptions`. */
export interface ReplyOptions extends WaitOptions {
  qos?: 0 | 1
  expiry?: number
  contentType?: string
  properties?: Properties
}

export interface RequestOptions extends ReplyOptions {
  /** By default one for each client, below `foxmq/USERNAME/client/`. */
  responseTopic?: string
}

export interface Message {
  readonly topic: string
  /** In Node.js, a Buffer. */
  readonly payload: Uint8Array
  readonly text: string
  json<T = unknown>(): T
  readonly retain: boolean
  /** For conditions. It is missing, and the index is 0, if the message was not ordered. */
  readonly version: string | undefined
  /** Index and number order any two messages. */
  readonly index: number
  readonly number: number
  readonly sender: { user: string, client: string } | undefined
  /** The lifetime that was left when the message was sent to this client. */
  readonly expiry: number | undefined
  readonly contentType: string | undefined
  readonly responseTopic: string | undefined
  readonly correlationData: Uint8Array | undefined
  readonly properties: Properties
}

/** New values by topic. `null` deletes. */
export type Writes = Record<string, Payload | null>
export type Transaction = (values: Record<string, Message | undefined>) => Writes | void | Promise<Writes | void>

export interface SubscribeOptions extends WaitOptions {
  /** Called where messages may be missing, as those at QoS 0 after a reconnect. By default, the client's `onError` is. */
  onGap?: (error: FoxMQError) => void
  /**
   * Whether the cluster keeps messages at QoS 1 during a reconnect (true). It does not for filters that begin with `$`, except for
   * `$share`. A `$share` subscription without a session loses its unread messages when it ends.
   */
  session?: boolean
}

/** Leaving a `for await` loop closes the stream. */
export interface Stream<T> extends AsyncIterable<T> {
  /** Waits for the next item, by default without a limit. A timeout leaves the stream open. */
  next(options?: WaitOptions): Promise<IteratorResult<T, undefined>>
  close(): void
}

/** `synced` says that the changes so far add up to a complete state. */
export type Change =
  | { type: 'put', topic: string, message: Message }
  | { type: 'delete', topic: string, message?: undefined }
  | { type: 'synced', topic?: undefined, message?: undefined }

export interface Watch extends Stream<Change> {
  /** The latest state, whether or not you read the changes. */
  readonly values: ReadonlyMap<string, Message>
  /** False while the node is found to be stalled, and from the loss of the connection or permission until the state has been read again. */
  readonly synced: boolean
}

export interface Owned {
  readonly topic: string
  set(payload: Payload, options?: WaitOptions): Promise<void>
  /** Deletes the value, unless another client has replaced it. */
  release(options?: WaitOptions): Promise<void>
}

/** A won bid. The client bids again after each reconnect. */
export interface Bid {
  readonly topic: string
  /** Resolves to the cause when the client stops bidding. That is a `conflict` if another client has won during a reconnect. */
  readonly lost: Promise<FoxMQError>
  /** Deletes the bid, unless it was replaced. */
  release(options?: WaitOptions): Promise<void>
}

export interface ClaimOptions extends WaitOptions {
  /** Called whenever the client has joined the line and must wait. */
  onWaiting?: () => void
}

/** A name that this client holds. Its writes take effect only while it does. */
export interface Claim extends Writer {
  readonly name: string
  /** Rises with each holder, and when the claim is resumed. */
  readonly token: number
  /** False also while the client reconnects. It turns false even while your code blocks the event loop, or a tab sleeps. */
  readonly held: boolean
  /** Aborts when the claim is lost or released. */
  readonly signal: AbortSignal
  /** Resolves at the same moment, to the cause. */
  readonly lost: Promise<FoxMQError>
  release(options?: WaitOptions): Promise<void>
}

export interface WorkOptions extends WaitOptions {
  /** Creates the queue, if necessary, to collect these topics. */
  filter?: string
  /** The settings of a queue that this call creates, in the server's units, such as `{ 'max-attempts': 3 }`. */
  settings?: Record<string, number>
  /** How many jobs the worker takes at a time; 1 by default. */
  concurrency?: number
  /** The ID of the worker's own connection; by default the option `clientId` of `connect`, if any, with `/work-N`. */
  clientId?: string
}

export interface Job extends Message {
  /** The counted failures plus one. */
  readonly attempt: number
  /** Aborts when the worker has ended, so that the job can no longer be acknowledged. */
  readonly signal: AbortSignal
  /** Aborts when the worker has lost the job, or has had no node for 30 s, so that another may run it. Throw to give it up. */
  readonly returned: AbortSignal
}

export interface Worker {
  /** Takes no more jobs, and waits for the running ones, by default without a limit. A timeout abandons them. */
  stop(options?: WaitOptions): Promise<void>
  /** Resolves when the worker has stopped, and rejects if it has failed. */
  readonly done: Promise<void>
}

export type ErrorCode =
  | 'refused' | 'conflict' | 'timeout' | 'aborted' | 'unknown' | 'claim-lost'
  | 'overflow' | 'closed' | 'taken-over' | 'unsupported' | 'disconnected' | 'gap'

/** A write that fails with any code but `unknown` has had no effect. */
export class FoxMQError extends Error {
  private constructor()
  readonly code: ErrorCode
  readonly server: string | undefined
  /** The server's MQTT reason code. */
  readonly reasonCode: number | undefined
  /** The condition that did not hold. */
  readonly condition: string | undefined
}
