// Package files reads, writes and watches the files that people edit, such as settings, keys and lists of users.
//
//   - [ReadText], [ReadPEM] and [ReadSecret] read files as editors save them, such as with a byte-order mark, within a [SizeLimit].
//   - [Write] replaces a file atomically; [Overwrite] changes it in place.
//   - A [Watcher] polls for changes, and a [ConfigFile] reloads a file that has changed.
//
// # Concurrency
//
// A Watched, a ConfigFile and a Watcher's Run must be used by one goroutine at a time. Watcher.Reload may be called from any goroutine.
package files
