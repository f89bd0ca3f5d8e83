package wills_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// secretUser is in a password file. The state has only its alias.
const secretUser = "a-token-that-a-device-sends-as-its-user-name"

// byFirstFiles is the check of a will that the files at the start have permitted.
var byFirstFiles = command.WillCheck{ByFile: true, Files: 1}

func (c *cluster) changeFiles() {
	c.set(func() { c.checksum++ })
	c.reviewer.FilesChanged()
}

func TestAMemberStandsInOnlyForAnAbsentNodeThatHadItsFiles(t *testing.T) {
	play(t, func(c *cluster) {
		c.connect("denied", "eve", "secret", byFirstFiles)
		c.connect("permitted", "eve", "open", byFirstFiles)
		c.connect("protected", "eve", "secret", byFirstFiles)
		c.connect("cluster", "ann", "secret", byFirstFiles)
		c.connect("foreign", "eve", "secret", command.WillCheck{ByFile: true, Files: 99})

		c.changeFiles()
		c.expectWills("cluster denied foreign permitted protected")
		if sum := c.reviewer.FilesChecksum(); sum != 2 {
			c.t.Errorf("the checksum is %d, want 2", sum)
		}

		c.set(func() { c.away = true })
		c.expectWills("cluster foreign permitted protected")
	})
}

func TestAMemberWithoutAQuorumStandsInForNobody(t *testing.T) {
	play(t, func(c *cluster) {
		c.connect("denied", "eve", "secret", byFirstFiles)
		c.set(func() {
			c.away = true
			c.stalled = true
		})
		c.changeFiles()
		c.expectWills("denied")

		c.set(func() { c.stalled = false })
		c.expectWills("")
	})
}

func TestAHiddenUserIsFoundByItsAlias(t *testing.T) {
	play(t, func(c *cluster) {
		hidden := byFirstFiles
		hidden.Hidden = true
		hidden.NotCluster = true
		c.connect("known", logging.Alias(secretUser), "secret", hidden)
		c.connect("unknown", logging.Alias(secretUser+"2"), "secret", hidden)

		c.set(func() { c.away = true })
		c.changeFiles()
		c.expectWills("unknown")
	})
}
