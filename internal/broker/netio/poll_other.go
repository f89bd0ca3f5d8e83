//go:build !linux

package netio

// poll is a stub: only on Linux does Arrivals find out which sockets have unread input.
type poll struct{}

func newPoll() poll          { return poll{} }
func (poll) works() bool     { return false }
func (poll) close()          {}
func (poll) add(int) bool    { return false }
func (poll) remove(int)      {}
func (poll) ready([]int) int { return 0 }

func hasInput(int) bool { return true }

const canRest = false

type waker = poll

func newWaker(func(int)) waker { return waker{} }
