package mqtt

// YieldProperty in CONNECT says what a library's further connection leaves to others. It may repeat.
const YieldProperty = "foxmq-yield"

// The values of YieldProperty.
const (
	YieldMessages   = "messages"   // what waits for it in shared subscriptions goes to the connected members
	YieldConnection = "connection" // it is closed if its user needs room for another
)

// Displaced is the reason string with which a connection is closed when it yields its place. The client
// for JavaScript looks for the property's name in it.
const Displaced = YieldProperty + ": another connection of the user needs this one's place"
