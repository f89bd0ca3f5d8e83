//go:build !foxmq_light

package kafkaconn

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// Kafka can lose the end of a partition, and use its offsets again. So whenever the bridge begins to
// read a partition, it checks the partition's end, and reads the last imported record once more.

// fingerprint describes an imported record. It is the second half of the record's connector.Offset, and
// zero if release 0.6.0 has stored that. From the highest bit on, it has the latest timestamp that the
// partition has had so far, a checksum, and whether the record was in a transaction.
type fingerprint uint64

const (
	checksumBits = 19
	timeShift    = checksumBits + 1
	latestMilli  = 1<<(64-timeShift) - 1
)

// next returns the fingerprint of a record that follows.
func (f fingerprint) next(k *kgo.Record) fingerprint {
	milli := min(max(k.Timestamp.UnixMilli(), f.milli()), latestMilli)
	next := fingerprint(milli)<<timeShift | checksum(k)<<1
	if k.Attrs.IsTransactional() {
		next |= 1
	}
	return next
}

func checksum(k *kgo.Record) fingerprint {
	sum := crc32.Update(uint32(k.Timestamp.UnixMilli()), crc32.IEEETable, k.Value)
	return fingerprint(sum) & (1<<checksumBits - 1)
}

func (f fingerprint) milli() int64        { return int64(f >> timeShift) }
func (f fingerprint) transactional() bool { return f&1 != 0 }

func (f fingerprint) matches(k *kgo.Record) bool { return f>>1&(1<<checksumBits-1) == checksum(k) }

// partition is the progress in one partition.
type partition struct {
	begun  bool
	next   int64            // the offset after the last record or marker that was read
	stored connector.Offset // of the last imported record
	restart

	unchecked  bool             // the record at the stored offset has yet to be compared with its fingerprint
	replaced   bool             // it has turned out to be another record
	truncation *kgo.ErrDataLoss // where the partition was cut, if Kafka has told the client
}

// restart is where reading a partition has continued after a loss. The note keeps it.
type restart struct {
	// While the stored offset is At, reading continues at Next. The offset is one higher here, so that
	// zero means no restart.
	At   uint64 `json:"at"`
	Next int64  `json:"next"`
	// The cluster imports only rising offsets, so this is added to those of Kafka.
	Shift uint64 `json:"shift,omitzero"`
}

// resumePartition returns the progress that the replicated state has.
func resumePartition(stored connector.Offset, r restart) *partition {
	p := &partition{begun: true, stored: stored, restart: r, next: r.Next}
	if !p.restarted() {
		p.next = p.imported() + 1
	}
	return p
}

func (p *partition) fingerprint() fingerprint { return fingerprint(p.stored[1]) }

// imported returns Kafka's offset of the last imported record, unless the partition has restarted.
func (p *partition) imported() int64 { return int64(p.stored[0] - min(p.Shift, p.stored[0])) }

// restarted reports whether nothing has been imported since the restart.
func (p *partition) restarted() bool { return p.At == p.stored[0]+1 }

// take returns the offset with which a record is imported.
func (p *partition) take(k *kgo.Record) connector.Offset {
	p.stored = connector.Offset{uint64(k.Offset) + p.Shift, uint64(p.fingerprint().next(k))}
	return p.stored
}

// restartAt makes reading continue at an offset.
func (p *partition) restartAt(next int64) {
	p.next = next
	p.replaced = false
	p.truncation = nil
	p.At = p.stored[0] + 1
	p.Next = next
	p.Shift = max(p.Shift, p.At-min(uint64(next), p.At))
}

// lostBefore returns at most how many records are lost if the partition's oldest offset is start.
func (p *partition) lostBefore(start int64) int64 {
	lost := start - p.next

	// A marker that ends the last record's transaction has taken an offset too.
	if !p.restarted() && p.next == p.imported()+1 && p.fingerprint().transactional() {
		lost--
	}
	return lost
}

// locate checks the partitions of a topic that have been read before against what Kafka has now, and
// reports losses. It returns where the client starts to read each of them.
func (c *consumer) locate(ctx context.Context, name string, begun map[int32]*partition) (map[int32]kgo.Offset, error) {
	// A partition without a leader has no bounds. If its offset turns out to be wrong, the topic starts again.
	numbers := slices.Collect(maps.Keys(begun))
	starts, _ := listOffsets(ctx, c.reader, name, earliest, numbers...)
	ends, _ := listOffsets(ctx, c.reader, name, latest, numbers...)

	offsets := map[int32]kgo.Offset{}
	for number, p := range begun {
		start := starts[number]
		end, known := ends[number]
		switch {
		case p.truncation != nil:
			p.restartAt(min(p.next, p.truncation.ResetTo))
			c.bridge.ReportRollback("topic " + name)
		case known && (end < p.next || p.replaced):
			next, err := c.firstUnread(ctx, name, number, p, end)
			if err != nil {
				return nil, err
			}
			p.restartAt(max(start, next))
			c.bridge.ReportRollback("topic " + name)
		case start > p.next:
			if lost := p.lostBefore(start); lost > 0 {
				c.bridge.ReportLoss("topic "+name, uint64(lost))
			}
			p.restartAt(start)
		}

		p.unchecked = !p.restarted() && p.fingerprint() != 0 && p.imported() >= start
		offsets[number] = kgo.NewOffset().At(p.next)
		if p.unchecked {
			offsets[number] = kgo.NewOffset().At(p.imported())
		}
	}
	return offsets, ctx.Err()
}

// firstUnread returns the first offset of a truncated partition that has certainly not been imported.
func (c *consumer) firstUnread(ctx context.Context, name string, number int32, p *partition, end int64) (int64, error) {
	next := end
	if p.replaced {
		next = min(next, p.imported())
	}
	if p.fingerprint() == 0 {
		return next, nil
	}

	newer, err := listOffsets(ctx, c.reader, name, p.fingerprint().milli()+1, number)
	if offset, found := newer[number]; found && offset >= 0 {
		next = min(next, offset)
	}
	return next, err
}

// stopIfOutOfStep stops reading the topics whose next offset Kafka lacks, and reports whether there
// are any. The next refresh locates them.
func (c *consumer) stopIfOutOfStep(failures []kgo.FetchError) (stopped bool) {
	for _, failed := range failures {
		cut, truncated := errors.AsType[*kgo.ErrDataLoss](failed.Err)
		if t := c.topics[failed.Topic]; truncated && t != nil && int(cut.Partition) < len(t.sources) {
			c.partitions[t.sources[cut.Partition]].truncation = cut
		}
	}

	for _, failed := range failures {
		if c.topics[failed.Topic] != nil && outOfStep(failed.Err) {
			c.drop(failed.Topic, nil)
			stopped = true
		}
	}
	return stopped
}

// outOfStep reports whether an error of reading says that Kafka lacks the next offset.
func outOfStep(err error) bool {
	_, truncated := errors.AsType[*kgo.ErrDataLoss](err)
	return truncated || errors.Is(err, kerr.OffsetOutOfRange)
}

// Special timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

// listOffsets returns the first offset of each partition whose record has at least a timestamp, or -1.
// After an error, it has the partitions that Kafka has answered for.
func listOffsets(
	ctx context.Context, client *kgo.Client, name string, milli int64, numbers ...int32,
) (map[int32]int64, error) {
	if len(numbers) == 0 {
		return nil, nil
	}

	asked := kmsg.ListOffsetsRequestTopic{Topic: name}
	for _, number := range numbers {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = number
		p.Timestamp = milli
		asked.Partitions = append(asked.Partitions, p)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, asked)

	response, err := request.RequestWith(ctx, client)
	if response == nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				offsets[p.Partition] = p.Offset
			} else {
				err = fmt.Errorf("topic %s: %w", name, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return offsets, err
}
