package bridge

import (
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"
)

// lossShown is how long the bridge's status names a loss on the other side.
const lossShown = time.Hour

// Lost implements plan.Owner.
func (o *owner) Lost(subject string, count uint64) {
	cause := errors.New("records may have been deleted there before the bridge read them")
	if count > 0 {
		cause = fmt.Errorf("up to %d records were deleted there before the bridge read them", count)
	}
	o.log.Warn("bridge missed records that the other side deleted; keep them longer there", zap.String("part", printable(subject)), zap.Error(cause))
	subject = "loss in " + subject
	o.partial.set(subject, cause)
	time.AfterFunc(lossShown, func() { o.partial.set(subject, nil) })
}
