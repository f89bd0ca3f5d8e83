package foxmq

import "github.com/foxmq/foxmq/internal/util/memory"

// memoryUsage returns how much of its memory the node uses.
func (i *instance) memoryUsage() memory.Usage {
	if i.options.MaxMemory == 0 {
		return memory.Usage{}
	}
	return memory.Usage{Limit: int64(i.options.MaxMemory), Source: memory.FromSetting}
}
