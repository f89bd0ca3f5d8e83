package cause

import "github.com/foxmq/foxmq/internal/mqtt"

// The broker closes a client for these causes, because of what it sends.
var (
	Malformed = define(Cause{
		Name: "malformed_packet", Code: mqtt.MalformedPacket,
		Text:   "it sends a malformed packet",
		Remedy: "correct the client's options, or update its MQTT library",
	})
	Protocol = define(Cause{
		Name: "protocol_error", Code: mqtt.ProtocolError,
		Text:   "it breaks a rule of MQTT",
		Remedy: "correct the client, or update its MQTT library; check that only one thread writes to its socket",
	})
	PacketTooLarge = define(Cause{
		Name: "packet_too_large", Code: mqtt.PacketTooLarge,
		Text:   "it sends a packet that is too large",
		Remedy: "raise --max-packet-size, or make the client drop that message, which its library sends again",
	})
	PayloadTooLarge = define(Cause{
		Name:   "payload_too_large",
		Text:   "it publishes a payload that is too large",
		Remedy: "raise --max-payload-size, or send less; --denied-publish=drop keeps such a client connected",
	})
	PayloadFormat = define(Cause{
		Name: "payload_format", Code: mqtt.PayloadFormatInvalid,
		Text:   "it publishes a payload that it wrongly declares as UTF-8",
		Remedy: "do not set the Payload Format Indicator for binary payloads",
	})
	Topic = define(Cause{
		Name: "topic_invalid", Code: mqtt.TopicNameInvalid,
		Text:   "it publishes to a topic that is invalid, reserved, or exceeds a limit",
		Remedy: "correct the topic, which must have no wildcard, or raise --max-topic-length or --max-topic-levels",
	})
	TopicAlias = define(Cause{
		Name: "topic_alias", Code: mqtt.TopicAliasInvalid,
		Text:   "it uses a topic alias that is too high, or not defined",
		Remedy: "let the client define its aliases anew on each connection, or raise --max-topic-aliases",
	})
	TooManyFilters = define(Cause{
		Name: "too_many_filters", Code: mqtt.QuotaExceeded,
		Text:   "it sends too many topic filters in one packet",
		Remedy: "split the filters over several SUBSCRIBE or UNSUBSCRIBE packets",
	})
	UnsafeText = define(Cause{
		Name: "unsafe_text", Code: mqtt.ImplementationSpecificError,
		Text:   "its message or will has a control character or non-character, which --strict-text forbids",
		Remedy: "remove the character, often a line end, from the topic or property",
	})
	PublishDenied = define(Cause{
		Name:   "publish_denied",
		Text:   "it publishes to a topic that is not permitted",
		Remedy: "permit the topic or change it; --denied-publish=drop keeps such a client connected",
	})
	TrustPublish = define(Cause{
		Name:   "trust_publish",
		Text:   "it publishes to a topic outside its scope in trust.toml",
		Remedy: "add the topic to the scope or change it; --denied-publish=drop keeps such a client connected",
	})
	HookRefused = define(Cause{
		Name:   "hook_refused",
		Text:   "a hook of the embedding program refuses its message",
		Remedy: "change the message or the hook; MQTT 5 can refuse a message and keep the connection",
	})
	Instruction = define(Cause{
		Name: "instruction_invalid", Code: mqtt.ImplementationSpecificError,
		Text:   "it publishes an instruction that cannot be followed",
		Remedy: "correct the message's $foxmq/ topic or foxmq- properties; see docs/reference/topics.md",
	})
	PublishNoRoom = define(Cause{
		Name: "publish_no_room", Code: mqtt.QuotaExceeded,
		Text:   "the cluster has no room for its message",
		Remedy: "see foxmq limits and foxmq queue list; empty what is full, or raise its limit",
	})
	BridgeFull = define(Cause{
		Name: "bridge_full", Code: mqtt.QuotaExceeded,
		Text:   "a bridge cannot take its message",
		Remedy: "see foxmq bridge list; restore the remote system, or raise the bridge's limit on its backlog",
	})
	TooFast = define(Cause{
		Name: "publish_rate", Code: mqtt.MessageRateTooHigh,
		Text:   "it keeps publishing faster than its rate limit",
		Remedy: "publish less, or raise --max-publish-rate, --max-publish-bytes or the user's own limit",
	})
	ReceiveMaximum = define(Cause{
		Name: "receive_maximum", Code: mqtt.ReceiveMaximumExceeded,
		Text:   "it has too many unfinished publishes at QoS 2",
		Remedy: "raise --max-inflight, or limit the messages in flight in the client's library",
	})
	IncomingFull = define(Cause{
		Name: "incoming_full", Code: mqtt.QuotaExceeded,
		Text:   "its user has used up its share of memory for large packets",
		Remedy: "send fewer large packets at a time, or give the node more memory (--max-memory)",
	})
	KeepAlive = define(Cause{
		Name: "keep_alive", Code: mqtt.KeepAliveTimeout, Class: Occasional,
		Text: "it is silent for longer than its keep alive allows",
		Remedy: "keep the client's network loop running, or raise its keep alive (and --max-keep-alive); let a " +
			"device send DISCONNECT before it sleeps",
	})
	TakenOver = define(Cause{
		Name: "taken_over", Code: mqtt.SessionTakenOver, Class: Occasional,
		Text:   "another connection takes over its client ID",
		Remedy: "give each device or process a client ID of its own",
	})
)

// The broker closes a client for these causes, because of what it receives.
var (
	QueueFull = define(Cause{
		Name: "queue_full", Code: mqtt.QuotaExceeded,
		Text: "its queue is full, since it reads or acknowledges too slowly",
		Remedy: "let the client read faster or subscribe to less, or raise --max-queued-messages and " +
			"--max-queued-bytes",
	})
	SessionFull = define(Cause{
		Name: "session_full", Code: mqtt.QuotaExceeded,
		Text: "its persistent session is full",
		Remedy: "let the client acknowledge every message promptly or subscribe to less, or raise the limit that " +
			"foxmq limits shows; with foxmq quota set USER --at-limit history it loses nothing",
	})
	AckMissing = define(Cause{
		Name: "ack_missing", Code: mqtt.QuotaExceeded,
		Text:   "it has left a message unacknowledged, whose packet identifier is needed again",
		Remedy: "let the client acknowledge every message, also one that it cannot process",
	})
	WriteTimeout = define(Cause{
		Name:   "write_timeout",
		Text:   "it does not read from its connection",
		Remedy: "do not block the client's network loop in a message handler; check its network",
	})
	AnswerTooLarge = define(Cause{
		Name: "answer_too_large", Code: mqtt.PacketTooLarge,
		Text:   "a packet that it must get exceeds its own Maximum Packet Size",
		Remedy: "raise the Maximum Packet Size in the client's CONNECT, or leave it out",
	})
	AckDeadline = define(Cause{
		Name: "ack_deadline", Code: mqtt.ImplementationSpecificError,
		Text:   "it misses the ack-deadline of a work queue",
		Remedy: "finish jobs sooner, lower the queue's prefetch, or raise its ack-deadline with foxmq queue set",
	})
	History = define(Cause{
		Name: "history_unreadable", Code: mqtt.ImplementationSpecificError,
		Text:   "the node cannot give it the history that it reads",
		Remedy: "let the client start from a later position or use another node, or keep more with --keep-stream",
	})
	Backlog = define(Cause{
		Name: "backlog_unreadable", Code: mqtt.ServerBusy, // 0x88 is allowed only in CONNACK
		Text:   "its messages wait in the history, which this node does not have",
		Remedy: "run all nodes with --keep-stream, or give the messages up with foxmq quota set USER --at-limit drop",
	})
	SubscriptionsFull = define(Cause{
		Name: "subscriptions_full", Code: mqtt.QuotaExceeded,
		Text:   "there is no room for its subscription when it has read the history",
		Remedy: "subscribe to less, or raise --max-subscriptions or --max-subscription-bytes",
	})
)

// The broker closes a client for these causes, whatever it sends or receives.
var (
	LoginExpired = define(Cause{
		Name: "login_expired", Code: mqtt.MaximumConnectTime, Class: Occasional,
		Text: "its token has expired",
		Remedy: "let the client fetch a new token before it connects; check the tokens' lifetime and the issuer's " +
			"clock",
	})
	LoginRevoked = define(Cause{
		Name: "login_revoked", Code: mqtt.NotAuthorized,
		Text:   "its login, or its right to a claim or filter, has been withdrawn",
		Remedy: "restore the user and its permissions; check that no program keeps changing them",
	})
	TrustChanged = define(Cause{
		Name: "trust_changed", Code: mqtt.NotAuthorized, Class: Occasional,
		Text:   "a new trust.toml forbids its connection, its claim, its group or a request that was under way",
		Remedy: "check that no program keeps changing trust.toml",
	})
	Operator = define(Cause{
		Name: "operator", Code: mqtt.AdministrativeAction,
		Text:   "an operator has disconnected or banned it",
		Remedy: "a disconnected client comes back: stop it, or keep it out with foxmq ban add",
	})
	Hook = define(Cause{
		Name: "hook_failed", Code: mqtt.ImplementationSpecificError,
		Text:   "a hook of the embedding program has panicked, hung or returned something invalid",
		Remedy: "correct the hook; the log has the details",
	})
	Bug = define(Cause{
		Name: "bug", Code: mqtt.ImplementationSpecificError,
		Text:   "the node has met a bug in FoxMQ while it served the client",
		Remedy: "report the stack that the log has; if a waiting message causes it, remove the session",
	})
	Memory = define(Cause{
		Name: "no_memory", Code: mqtt.QuotaExceeded,
		Text:   "the node is running out of memory or disk space",
		Remedy: "foxmq limits shows which, and what takes it; empty that, or raise --max-memory or --max-disk",
	})
	Busy = define(Cause{
		Name: "cluster_busy", Code: mqtt.ServerBusy,
		Text:   "the cluster does not order its requests in time",
		Remedy: "restore the quorum, or reduce the load; see the node's other problems",
	})
	Transport = define(Cause{
		Name: "transport_error", Class: Occasional,
		Text:   "its connection fails below MQTT",
		Remedy: "check the client's TLS, QUIC or WebSocket layer, and any proxy; WebSocket messages must be binary",
	})
	Stopping = define(Cause{
		Name: "node_stopping", Code: mqtt.ServerShuttingDown, Class: Temporary,
		Text:   "the node stops, or the cluster has given it up",
		Remedy: "none if you stopped the node; otherwise its log says why",
	})
)

// A client ends its connection itself for these causes.
var (
	HangsUp = define(Cause{
		Name:   "hangs_up_on_message",
		Text:   "it hangs up at the same message, which it does not acknowledge",
		Remedy: "correct the client's handler or enlarge its buffer; or remove its session, or the retained message",
	})
	ClientError = define(Cause{
		Name: "client_error", Class: Occasional,
		Text:   "it ends the connection with an error code",
		Remedy: "see the client's log; it may not accept a message that it is sent, such as a retained one",
	})
	Disconnected = define(Cause{
		Name: "client_disconnected", Class: Harmless,
		Text: "it sends DISCONNECT",
	})
	Left = define(Cause{
		Name: "client_left", Class: Harmless,
		Text: "it hangs up, or its connection is lost",
	})
)
