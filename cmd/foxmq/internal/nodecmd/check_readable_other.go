//go:build !linux

package nodecmd

import (
	"context"

	"github.com/foxmq/foxmq"
)

// warnOfUnreadable does nothing: only Linux lets one thread act as another user.
func warnOfUnreadable(context.Context, *foxmq.Options, warningHandler) {}
