// Package files reads, writes and watches the files that people edit, such as settings, keys and
// lists of users.
//
//   - [ReadText], [ReadPEM] and [ReadSecret] read files as editors save them, such as with a
//     byte-order mark, within a [SizeLimit].
//   - [ReadBlocks] and [ParseBlocks] are the only readers of PEM blocks. [Blocks] warns of those
//     that a caller does not take.
//   - [Write] replaces a file atomically; [Overwrite] changes it in place.
//   - A [Retrier] repeats saves that have failed on a full disk.
//   - [Lock] keeps other processes out of a directory.
//   - A [Watcher] polls for changes, and a [ConfigFile] reloads a file that has changed.
//   - A [Reading] says which content of a file was read last.
//
// # Concurrency
//
// [Watched], which detects changes to one file, and [ConfigFile] are not safe for concurrent use.
// One goroutine calls [Watcher.Run]; any may call [Watcher.Reload].
package files
