package bench

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"
)

// clockTick is the unit of the times in /proc/PID/stat, on every machine (proc(5), sysconf(3)).
const clockTick = 10 * time.Millisecond

// cpuTime returns the processor time used by the processes so far, without those that have ended.
func cpuTime(pids []int) (total time.Duration) {
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err == nil {
			total += statTime(stat)
		}
	}
	return total
}

// statTime adds up user and system time, the 14th and 15th field of stat. The second field, the program's name in
// parentheses, may contain anything.
func statTime(stat []byte) (total time.Duration) {
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) < 13 {
		return 0
	}
	for _, field := range fields[11:13] {
		ticks, err := strconv.ParseInt(string(field), 10, 64)
		if err == nil {
			total += time.Duration(ticks) * clockTick
		}
	}
	return total
}
