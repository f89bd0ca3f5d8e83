package bridge

import (
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"
)

// lossShown is how long the bridge's status names a loss on the other side. Further ones meanwhile are not logged.
const lossShown = 10 * time.Minute

// Lost implements plan.Owner.
func (o *owner) Lost(subject string, count uint64) {
	cause := errors.New("records may have been deleted there before the bridge read them")
	if count > 0 {
		cause = fmt.Errorf("up to %d records were deleted there before the bridge read them", count)
	}
	if part := "loss in " + subject; o.partial.set(part, cause) {
		o.log.Warn("bridge missed records on the other side; keep them longer there", zap.String("part", printable(subject)), zap.Error(cause))
		time.AfterFunc(lossShown, func() { o.partial.set(part, nil) })
	}
}
