package level

// The machine levels, each named after one of its features. docs/internals/disk.md lists what each
// one adds. No release has used the levels 2 to 5.
//
// A check of the level names the feature that it enables, with one of the constants below. It says
// Queues or Shares only if it means queues or shares.
const (
	First    = 1  // release 0.1.0
	Queues   = 6  // release 0.2.0; $queue/ hands each job to one worker
	Shares   = 7  // release 0.3.0; each user has a share of the state's limits
	Bounds   = 8  // release 0.4.0; bounds on what one member can make the others do
	Checks   = 9  // release 0.5.0; the state machine checks what a node hands in
	Reloads  = 10 // release 0.6.0; a loaded machine behaves like one that kept running
	Upgrades = 11 // release 0.7.0; programs that were written for earlier releases keep working

	Highest = Upgrades // the highest level that this program supports
)

// The other features of level Queues.
const (
	Blocks         = Queues // a session's deliveries are stored in blocks
	Bridges        = Queues // the state has the bridges and their progress
	DirectMessages = Queues // $to/ addresses one client
	Disconnects    = Queues // an operator can disconnect a client of any node
	Entries        = Queues // the state has keys and values, such as the users of the cluster
	History        = Queues // persistent sessions can read the history
	LateMessages   = Queues // QoS 0 messages of a taken-over connection are still published
	MemberChanges  = Queues // the list of members can change
	Outages        = Queues // sessions and bans do not expire because the cluster was down
	Pieces         = Queues // a large message can be cut into several transactions
	Positions      = Queues // messages keep their position in the stream
	Receipts       = Queues // the stream has a Merkle tree
	SlicedReplays  = Queues // a subscription gets its retained messages over several transactions
	UserNames      = Queues // a connection names its user
)

// The other features of level Shares.
const (
	BoundClientIDs   = Shares // only a session's user can take it over
	BridgeRefreshes  = Shares // a bridge keeps its copies of retained messages current
	BridgeResends    = Shares // messages that a bridge has set aside can be sent again
	Claims           = Shares // one client at a time holds a name
	EndSessions      = Shares // one command disconnects a client and ends its session
	ExclusiveFilters = Shares // $exclusive/ admits one subscriber
	FullTakeovers    = Shares // a node at its limit of connections still accepts a takeover
	Instructions     = Shares // a publish can have conditions, an ID against repeats, or a delay
	LivenessReports  = Shares // every member reports which peers it hears
	Notices          = Shares // clients can watch presence and the holders of claims
	Presence         = Shares // a session records when it connected
	Quotas           = Shares // an operator can limit a user
	RefusingQueues   = Shares // a full queue can refuse a job instead of dropping one
	RunningClock     = Shares // the state has a clock that stops while the cluster stalls
	SCRAM            = Shares // users of the cluster can have SCRAM credentials
	Senders          = Shares // messages keep their sender
	Snapshots        = Shares // retained messages can be read as of one position
	Sparkplug        = Shares // Sparkplug births are retained as certificates
	Timers           = Shares // messages can wait for their time
)

// The features of level Bounds.
const (
	Budgets        = Bounds // the work that each member causes is limited
	ShortSteps     = Bounds // a transaction advances the time by 1 ns
	ShortResumes   = Bounds // resuming a session does not list its queue
	OwnRecalls     = Bounds // a node sends only those messages of the history that it has read itself
	CheckedEntries = Bounds // only users and erasures can be stored as entries
	Authors        = Bounds // quotas, queues and bridges name the member that last changed them
	Fragments      = Bounds // any command can be cut to fit into events of any size
	CancelledWills = Bounds // an operator can discard a delayed will that would set a timer
	Followers      = Bounds // nodes without a vote can serve clients
)

// The features of level Bounds for clients that reconnect, and for queues.
const (
	ResumedClaims   = Bounds // a holder that returns with its key holds the name again at once
	FencedHolders   = Bounds // a holder's late messages at QoS 0 are dropped once its name has passed on
	KeptNotices     = Bounds // a persistent session keeps its watches, and the names that it claimed
	ResentBids      = Bounds // a winning bid that is sent again is told that it has won
	RepeatedCancels = Bounds // a repeated foxmq-cancel learns whether the first one found a timer
	NormalNames     = Bounds // a timer has the normal form of its user's name
	RestingJobs     = Bounds // a failed job prefers another worker and can rest; a job can have a deadline
	JobDetails      = Bounds // a worker can learn the attempt's number, and why a letter is dead
	QueueRepairs    = Bounds // a queue can be purged, and its dead letters sent again
	Rejoins         = Bounds // a connected worker joins a queue that was created anew
)

// The features of level Bounds for fitting the state to the machines.
const (
	AgreedLimits = Bounds // a supermajority of the members can change a limit
	MemoryBound  = Bounds // the state stops growing before the members run out of memory
	Reserve      = Bounds // connected sessions with short queues can use a reserve
	KeepNewest   = Bounds // a full session or queue can drop its oldest message instead of the new one
	LastSeen     = Bounds // a session records when its client has left, and many can be removed at once
)

// The features of level Bounds for swarms.
const (
	OwnedValues     = Bounds // a retained message can end with its connection, its session or a time
	AtomicPublishes = Bounds // several messages can be published together, or not at all
)

// The features of level Checks for commands that are ordered late.
const (
	LateConnects = Checks // a CONNECT does not replace one that its node did not know of
	ArrivalTimes = Checks // a message's expiry counts from its arrival at a node
	Deadlines    = Checks // an operator's command has no effect after its deadline
	Ceilings     = Checks // a removed user's rules still limit logins that need no password
	DeniedWills  = Checks // any node can discard a will that new rules deny
)

// Trust is the level from which the members can vote on which node may speak for whom.
const Trust = Checks

// FollowerNotices is the level from which a follower announces its host's name, and that it stops.
const FollowerNotices = Checks

// ReleasedClaims is the level from which an operator can pass a vacant name on.
const ReleasedClaims = Checks

// RobotBridges is the level from which a bridge can have max-age, urls, a will and a birth.
const RobotBridges = Checks

// BidRules is the level from which the rules of a user of the cluster can name the action "first".
const BidRules = Checks

// Chains is the level from which a bridge's message cannot overtake one that this cluster has refused.
const Chains = Checks

// KeyedGroups is the level from which a shared subscription can keep a publisher or topic with one subscriber.
const KeyedGroups = Checks

// PacedReplays is the level from which retained messages wait for room in a session.
const PacedReplays = Checks

// Overdrafts is the level from which a connected session gets messages although others fill its quota.
const Overdrafts = Checks

// BoundedTransactions is the level from which messages, wills and evictions cannot multiply the work
// of one transaction without limit.
const BoundedTransactions = Checks

// ResumedFeeds is the level from which peers, like followers, ask a feed only for what they lack.
const ResumedFeeds = Checks

// ChangedRecords is the level from which a node fetches only those records of a checkpoint that it lacks.
const ChangedRecords = Checks

// DroppedCopies is the level from which a member that is declared dead leaves no unfinished message
// in the state, where an erasure would not reach it.
const DroppedCopies = Checks

// Unordered is the level from which operators can list topics whose messages bypass the stream.
const Unordered = Checks

// KeptJobs is the level from which a worker can keep its jobs while it moves to another node.
const KeptJobs = Checks

// ReusedPacketIDs is the level from which a packet identifier that waits for PUBREL has a checksum
// of its message, and a restored member can free it.
const ReusedPacketIDs = Checks

// BridgePositions is the level from which an MQTT bridge asks a remote cluster for positions.
const BridgePositions = Checks

// Backlogs is the level from which a full session can leave its messages in the history.
const Backlogs = Checks

// The features of level Checks for a cluster that is full.
const (
	SpareMemory    = Checks // settings count towards the memory bound, and all exemptions share one pool
	TransitRoom    = Checks // unfinished commands share a room that follows the memory bound
	OutdatedValues = Checks // a retained message that is delivered but not stored deletes the older one
	OptionalIDs    = Checks // deduplication IDs that a client can do without leave room for the others
)

// The features of level Reloads.
const (
	StoredPrices    = Reloads // the price of a waiting replay does not count blocks that a load leaves out
	TimersAlone     = Reloads // no timer waits for a budget once its member is alone
	StrictDeadlines = Reloads // a Publish with a deadline is invalid, and not read as another Publish
)

// The features of level Reloads for messages that wait.
const (
	SparedSessions   = Reloads // an outage does not age sessions, delayed wills and idle queues
	AgeingGaps       = Reloads // an outage of over an hour ages messages by an hour
	KeyedBacklogs    = Reloads // the backlog of a keyed group goes to the members that are connected
	SuspendedMembers = Reloads // a member of a shared subscription that loses its permission stays in the group
	ReturnedShares   = Reloads // a member that leaves its group or is suspended gives back what it holds
	IsolatedJobs     = Reloads // a job that is blamed for a crash runs alone
	StoppingWorkers  = Reloads // a worker can keep its jobs, and take no new ones
)

// SavedMarks is the level from which a backup has the rules of the users of users.toml.
const SavedMarks = Reloads

// CleanBridges is the level from which an MQTT bridge can pass on nothing from an outage.
const CleanBridges = Reloads

// ImportedBridges is the level from which an MQTT bridge can have queue-qos0 and name-check.
const ImportedBridges = Upgrades

// SQLBridges is the level from which a bridge can write to an SQL table.
const SQLBridges = Upgrades

// JumpingSearches is the level from which a search for retained messages takes no step for most
// topics that do not match.
const JumpingSearches = Upgrades

// LateSignatures is the level from which the log of a lone member can have unsigned events.
const LateSignatures = Upgrades

// The features of level Upgrades.
const (
	ShortIsolation = Upgrades // a blamed job runs alone only for its last attempt, and only for a while
	TrackedValues  = Upgrades // a bridge recognizes retained messages that it has delivered without the flag
	Yields         = Upgrades // a disconnected session can leave its groups' messages to other members
	TimeSteps      = Upgrades // consensus time follows a correction of the members' clocks
	TimesOfDay     = Upgrades // a timer for a time of day counts outages
	RestorePoints  = Upgrades // the state knows where the stream was last restored
	Marks          = Upgrades // the state keeps what each member has seen of the users of users.toml
	Refills        = Upgrades // an event can ask the next round to wait for its creator's clients
)
