package docker_test

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// peakMeter finds the most memory that one of several processes has had. It leaves out the pages of
// files, which the system can take back.
type peakMeter struct {
	mu  sync.Mutex
	kib int // guarded by mu
}

// follow measures a process until it ends.
func (p *peakMeter) follow(pid string) {
	for range time.Tick(50 * time.Millisecond) {
		text, err := os.ReadFile("/proc/" + pid + "/status")
		if err != nil {
			return
		}
		_, rest, _ := strings.Cut(string(text), "RssAnon:")
		kib := 0
		fmt.Sscan(rest, &kib)

		p.mu.Lock()
		p.kib = max(p.kib, kib)
		p.mu.Unlock()
	}
}

// take returns the peak in MiB, and begins anew.
func (p *peakMeter) take() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	mib := p.kib >> 10
	p.kib = 0
	return mib
}
