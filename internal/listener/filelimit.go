package listener

import "go.uber.org/zap"

// ownFiles is how many file descriptors are reserved for the data directory and for connections to
// the admin listener.
const ownFiles = 256

// If the operator has left the connection limit at defaultConnections, lowering it is logged only
// when it falls below enoughConnections.
const (
	enoughConnections  = 10_000
	defaultConnections = 100_000
)

// ConnectionLimit returns the wanted number of connections, or fewer if the limit on open
// files does not allow that many. Go has already raised the limit on open files as far as the
// system permits.
func ConnectionLimit(wanted int, log *zap.Logger) int {
	files, bounded := fileLimit()
	if !bounded {
		return wanted
	}
	affordable := min(wanted, connectionsWith(files))
	if affordable < wanted && (affordable < enoughConnections || wanted != defaultConnections) {
		log.Info("the system's limit of open files (ulimit -n) leaves room for fewer connections than are allowed",
			zap.Int("files", files), zap.Int("allowed", wanted), zap.Int("connections", affordable))
	}
	return affordable
}

// connectionsWith returns how many connections fit into a limit of open files.
func connectionsWith(files int) int { return max(1, files-min(ownFiles, files/2)) }
