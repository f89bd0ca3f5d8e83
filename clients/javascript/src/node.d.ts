// What the package uses of Node.js and ws, so that tsc alone can check it. This file is not installed.

declare const __dirname: string
declare function require(name: string): unknown
declare function setImmediate(callback: () => void): void

declare const process: {
  argv: string[]
  platform: string
  env: Record<string, string | undefined>
  emitWarning(text: string, type: string): void
  hrtime: { bigint(): bigint }
}

interface AbortController {
  abort(reason?: unknown): void
}

interface Buffer extends Uint8Array {
  toString(encoding?: 'base64'): string
  write(text: string): number
  equals(other: Uint8Array): boolean
}

declare const Buffer: {
  new (): Buffer
  from(data: string | Uint8Array): Buffer
  from(memory: ArrayBufferLike, offset: number, length: number): Buffer
  byteLength(text: string): number
}

declare module 'node:async_hooks' {
  class AsyncLocalStorage<T> {
    run<R>(store: T, body: () => R): R
    getStore(): T | undefined
  }
}

declare module 'node:crypto' {
  function createHash(algorithm: string): { update(text: string): { digest(encoding: 'hex'): string } }
  function randomUUID(): string
}

declare module 'node:dns' {
  const ADDRCONFIG: number
  const promises: { lookup(host: string, options: { all: true, hints: number }): Promise<{ address: string }[]> }
}

declare module 'node:os' {
  function uptime(): number
}

declare module 'node:timers/promises' {
  function setTimeout(delay: number, value?: undefined, options?: { signal?: AbortSignal, ref?: boolean }): Promise<void>
}

declare module 'node:net' {
  type SocketError = Error & { code?: string, reason?: string }
  interface Socket {
    authorizationError?: unknown
    bytesRead: number
    on(event: 'data', listener: (data: Buffer) => void): void
    on(event: 'error', listener: (error: SocketError) => void): void
    on(event: 'close' | 'connect', listener: () => void): void
    setNoDelay(): Socket
    write(data: Uint8Array, written?: (error?: Error) => void): void
    destroy(): void
  }
  function connect(options: { host: string, port: number }): Socket
  function isIP(host: string): number
}

declare module 'node:tls' {
  function connect(options: { host: string, port: number, servername?: string }): import('node:net').Socket
  function createSecureContext(options: object): unknown
}

declare module 'node:http' {
  class Agent {}
}

declare module 'node:https' {
  class Agent {}
}

declare module 'node:worker_threads' {
  class MessagePort {
    on<T>(event: 'message', listener: (message: T) => void): void
    on(event: 'close', listener: () => void): void
    postMessage(message: unknown, transfer?: unknown[]): void
    close(): void
  }
  class MessageChannel {
    port1: MessagePort
    port2: MessagePort
  }
  class Worker {
    constructor(file: string, options: { execArgv: string[] })
    on(event: 'error', listener: (error: Error) => void): void
    postMessage(message: unknown, transfer: unknown[]): void
    unref(): void
  }
  const parentPort: MessagePort
}

declare module 'ws' {
  class WebSocket {
    constructor(url: string, protocol: string, options: { agent: object, perMessageDeflate: boolean, maxPayload: number })
    on(event: 'open' | 'close', listener: () => void): void
    on(event: 'message', listener: (data: Buffer) => void): void
    on(event: 'error', listener: (error: import('node:net').SocketError) => void): void
    on(event: 'unexpected-response', listener: (request: unknown, response: { statusCode: number }) => void): void
    send(data: Uint8Array, written?: (error?: Error) => void): void
    terminate(): void
  }
  export = WebSocket
}
