package broker

// A packet with many filters is handled in chunks, as if several packets had come [MQTT-3.8.4-5]. Each chunk is one call on the
// apply goroutine, or one transaction, so other clients wait for one chunk at most.
const (
	chunkFilters = 256
	chunkBytes   = 64 << 10 // total length of the filters; the last filter may exceed it
)

// filterChunk counts the filters in a chunk.
type filterChunk struct{ filters, bytes int }

// add adds a filter, or reports false if the chunk is full.
func (c *filterChunk) add(filter string) bool {
	if c.filters == chunkFilters || c.bytes >= chunkBytes {
		return false
	}
	c.filters++
	c.bytes += len(filter)
	return true
}

// filterChunks splits indexes of filters in a packet into chunks.
func filterChunks(indexes []int, filter func(index int) string) (chunks [][]int) {
	var chunk filterChunk
	begin := 0
	for i, index := range indexes {
		if f := filter(index); !chunk.add(f) {
			chunks = append(chunks, indexes[begin:i])
			begin, chunk = i, filterChunk{}
			chunk.add(f)
		}
	}
	if begin < len(indexes) {
		chunks = append(chunks, indexes[begin:])
	}
	return chunks
}
