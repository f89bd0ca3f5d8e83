package compare

// mosquittoDifferences has the rows of the manual's list. Excuses apply in this order.
var mosquittoDifferences = []difference{
	{
		row:    "Several filters of a client match",
		excuse: mergeCopies,
		avoid:  holdsOverlapping,
		example: `a connect v=5
			a subscribe filter=x id=1
			a subscribe filter=+ id=2
			a publish topic=x say=m`,
		other: `"x" "m" qos=0 id=1, "x" "m" qos=0 id=2`,
		today: `"x" "m" qos=0 id=1 id=2`,
	},
	{
		row:    "Several filters of an MQTT 3 client match",
		excuse: raiseQoS,
		example: `a connect
			a subscribe filter=x
			a subscribe filter=+ qos=1
			a publish topic=x say=m qos=1`,
		other: `PUBACK, "x" "m" qos=0`,
		today: `PUBACK, "x" "m" qos=1`,
	},
	{
		row:    "A filter matches several retained messages",
		excuse: sortRetained,
		example: `a connect
			a publish topic=y say=m retain
			a publish topic=x say=m retain
			a subscribe filter=+`,
		other: `SUBACK 00, "y" "m" qos=0 retain, "x" "m" qos=0 retain`,
		today: `SUBACK 00, "x" "m" qos=0 retain, "y" "m" qos=0 retain`,
	},
	{
		row:   "No Local, or a bridge's subscription, matches the client's own retained message",
		avoid: asksForOwnRetained,
		example: `a connect v=5
			a publish topic=x say=m retain
			a subscribe filter=x no-local`,
		other: `SUBACK 00, "x" "m" qos=0 retain`,
		today: `SUBACK 00`,
	},
	{
		row:   "A client subscribes again with another No Local or Retain As Published",
		avoid: changesOptions,
		example: `a connect v=5
			a subscribe filter=x no-local
			a subscribe filter=x
			a publish topic=x say=m`,
		other: `nothing`,
		today: `"x" "m" qos=0`,
	},
	{
		row:    "A message at QoS 0 comes while the client's Receive Maximum is reached",
		excuse: letQoS0Pass,
		example: `a connect
			b connect v=5 receive=1
			b subscribe filter=x qos=1
			a burst topic=x say=m count=3 qos=110`,
		other: `"x" "m-00000" qos=1, "x" "m-00002" qos=0, "x" "m-00001" qos=1`,
		today: `"x" "m-00000" qos=1, "x" "m-00001" qos=1, "x" "m-00002" qos=0`,
	},
	{
		row: "A publisher at QoS 2 has not sent PUBREL yet",
		example: `a connect no-pubrel
			a subscribe filter=x
			a publish topic=x say=m qos=2`,
		other: `PUBREC`,
		today: `PUBREC, "x" "m" qos=0`,
	},
	{
		row:   "The Message Expiry Interval is 0",
		avoid: expiresAtOnce,
		example: `a connect v=5
			a publish topic=x say=m retain expiry=0
			a subscribe filter=x`,
		other: `SUBACK 00, "x" "m" qos=0 retain`,
		today: `SUBACK 00`,
	},
	{
		row: "More than 1,000 messages wait for a client",
		example: `a connect resume
			a subscribe filter=x qos=1
			a drop
			b connect
			b burst topic=x say=m qos=1 count=1001
			a connect resume`,
		other: `CONNACK present, 1000 from "x" "m-00000" qos=1 to "x" "m-00999" qos=1`,
		today: `CONNACK present, 1001 from "x" "m-00000" qos=1 to "x" "m-01000" qos=1`,
	},
	{
		row:    "A message comes just as a client returns to a full session",
		excuse: allowGap,
		example: `a connect user=admin resume
			a subscribe filter=flood qos=1
			a drop
			b connect user=admin
			b burst topic=flood say=m qos=1 count=66000
			a connect user=admin resume meanwhile=flood`,
		setup: guarded,
		other: `CONNACK present, 66001 from "flood" "m-00000" qos=1 to "flood" "meanwhile" qos=1`,
		today: `CONNACK present, closed, 66000 from "flood" "m-00000" qos=1 to "flood" "m-65999" qos=1`,
	},
	{
		row:   "A connection with a will is taken over, and its session continues",
		avoid: takesOverWill,
		example: `a connect
			a subscribe filter=x
			b connect resume will=x say=m
			b connect resume`,
		other: `nothing`,
		today: `"x" "m" qos=0`,
	},
	{
		row:   "A session ends before its Will Delay Interval",
		avoid: endsBeforeWill,
		example: `a connect
			a subscribe filter=x
			b connect v=5 will=x say=m delay=3600
			b drop`,
		other: `nothing`,
		today: `"x" "m" qos=0`,
	},
	{
		row: "A connection is taken over just after it has acknowledged",
		example: `a connect resume picky
			a subscribe filter=x qos=1
			a burst topic=x say=hard qos=1 count=2
			a connect resume hasty`,
		other: `CONNACK present, closed`,
		today: `CONNACK present, closed, "x" "hard-00001" qos=1 dup`,
	},
	{
		row: "A member of a shared subscription leaves without acknowledging at QoS 1",
		example: `a connect picky
			a subscribe filter=$share/g/x qos=1
			a publish topic=x say=hard qos=1
			b connect
			b subscribe filter=$share/g/x qos=1
			a drop`,
		other: `nothing`,
		today: `"x" "hard" qos=1`,
	},
	{
		row:   "A member of a shared subscription is offline",
		avoid: joinsGroupPersistently,
		example: `a connect resume
			a subscribe filter=$share/g/x qos=1
			b connect
			b subscribe filter=$share/g/x qos=1
			a drop
			b publish topic=x say=m qos=1`,
		other: `PUBACK`,
		today: `PUBACK, "x" "m" qos=1`,
	},
	{
		row:    "Nobody subscribes to a message",
		excuse: func(o outcome) { o.accept("PUBACK 10", "PUBACK") },
		example: `a connect v=5
			a publish topic=x qos=1`,
		other: `PUBACK 10`,
		today: `PUBACK`,
	},
	{
		row:     "The user name or password is wrong",
		excuse:  func(o outcome) { o.accept("CONNACK 87", "CONNACK 86") },
		example: `a connect user=admin password=wrong`,
		setup:   guarded,
		other:   `CONNACK 87, closed`,
		today:   `CONNACK 86, closed`,
	},
	{
		row:     "The keep alive of an MQTT 5 client runs out",
		excuse:  allowTimedOut,
		example: `a connect v=5 keepalive=1`,
		other:   `CONNACK, closed`,
		today:   `CONNACK, DISCONNECT 8d, closed`,
	},
	{
		row:   "The ACL denies some or all topics of a shared subscription",
		avoid: sharesDenied,
		example: `a connect v=5 user=viewer
			a subscribe filter=$share/g/tasks/#`,
		setup: guarded,
		other: `SUBACK 00`,
		today: `SUBACK 87`,
	},
	{
		row:    "An MQTT 5 message exceeds `message_size_limit`",
		excuse: acceptTooLarge,
		example: `a connect v=5 user=admin
			a publish topic=x qos=1 pad=30000`,
		setup: guarded,
		other: `PUBACK 95`,
		today: `PUBACK 83`,
	},
	{
		row:    "A PUBLISH at QoS 2 is repeated before its PUBREC",
		excuse: allowOnePubrec,
		example: `a connect
			a publish topic=x qos=2 twice`,
		other: `PUBREC, PUBREC, PUBCOMP`,
		today: `PUBREC, PUBCOMP`,
	},
	{
		row:    "An MQTT 5 PUBREL has an unknown packet identifier",
		excuse: acceptUnknownID,
		example: `a connect v=5
			a stray packet=pubrel`,
		other: `PUBCOMP`,
		today: `PUBCOMP 92`,
	},
	{
		row:     "An MQTT 5 client is closed for a bad packet",
		excuse:  acceptErrorCodes,
		example: `a connect v=5 will-qos-flag`,
		other:   `closed`,
		today:   `CONNACK 81, closed`,
	},
	{
		row:   "A filter is empty, or has a misplaced wildcard",
		avoid: hasInvalidFilter,
		example: `a connect
			a subscribe filter=x#`,
		other: `closed`,
		today: `SUBACK 80`,
	},
	{
		row:     "A client ID, user name or filter has a control character",
		avoid:   namesControlCharacter,
		example: `a connect id=%0A`,
		other:   `closed`,
		today:   `CONNACK`,
	},
	{
		row:    "A topic or property has a control character or non-character",
		excuse: keepSenderOfControls,
		example: `a connect v=5
			a publish topic=x%0D qos=1`,
		other: `DISCONNECT 81, closed`,
		today: `PUBACK 90`,
	},
	{
		row:   "A payload is marked as UTF-8, but is not",
		avoid: mislabelsPayload,
		example: `a connect v=5
			a publish topic=x utf8 say=%FF qos=2`,
		other: `PUBREC, PUBCOMP`,
		today: `PUBREC 99`,
	},
	{
		row:    "A shared subscription has No Local",
		before: 20,
		avoid:  sharesWithNoLocal,
		example: `a connect v=5
			a subscribe filter=$share/g/x no-local`,
		other: `SUBACK 00`,
		today: `DISCONNECT 82, closed`,
	},
	{
		row:    "A Response Topic has a wildcard",
		before: 20,
		avoid:  repliesToWildcard,
		example: `a connect v=5
			a publish topic=x reply=%23`,
		other: `nothing`,
		today: `DISCONNECT 90, closed`,
	},
	{
		row:    "A message at QoS 0 has DUP",
		before: 12,
		avoid:  repeatsQoS0,
		example: `a connect
			a publish topic=x dup`,
		other: `nothing`,
		today: `closed`,
	},
	{
		row:    "A new shared subscription matches retained messages",
		before: 13,
		avoid:  sharesRetained,
		example: `a connect
			a publish topic=x say=m retain
			a subscribe filter=$share/g/x`,
		other: `SUBACK 00, "x" "m" qos=0 retain`,
		today: `SUBACK 00`,
	},
	{
		row:     "An MQTT 3 will exceeds `message_size_limit`",
		excuse:  closeForLargeWill,
		example: `a connect user=admin will=x pad=30000`,
		setup:   guarded,
		other:   `CONNACK 87, closed`,
		today:   `closed`,
	},
	{
		row:   "A client subscribes to its own will",
		since: 13,
		avoid: getsOwnWill,
		example: `a connect resume will=x say=m qos=1
			a subscribe filter=x qos=1
			a drop
			a connect resume`,
		other: `CONNACK present, "x" "m" qos=1 dup`,
		today: `CONNACK present, "x" "m" qos=1`,
	},
	{
		row:   "An MQTT 3.1 packet has unusual flags in its header",
		since: 12,
		avoid: hasOldFlags,
		example: `a connect v=3.1
			a subscribe filter=x dup`,
		other: `closed`,
		today: `SUBACK 00`,
	},
	{
		row:    "An MQTT 5 connection is taken over",
		before: 15,
		excuse: allowTakenOver,
		example: `a connect v=5
			a connect v=5`,
		other: `CONNACK, closed`,
		today: `CONNACK, DISCONNECT 8e, closed`,
	},
	{
		row:   "Another user resumes a session",
		avoid: widensRights,
		example: `a connect user=device resume
			a subscribe filter=home/# qos=1
			a drop
			b connect user=admin
			b publish topic=home/x say=m qos=1
			a connect user=admin resume`,
		setup: guarded,
		other: `CONNACK present`,
		today: `CONNACK present, "home/x" "m" qos=1`,
	},
	{
		row: "A subscription that the ACL denied becomes allowed",
		example: `a connect user=device resume
			a subscribe filter=x
			a drop
			b connect user=admin
			a connect user=admin resume
			b publish topic=x say=m`,
		setup: guarded,
		other: `"x" "m" qos=0`,
		today: `nothing`,
	},
	{
		row:    "An MQTT 5 client unsubscribes below a `$` level that nobody has used",
		excuse: acceptUnusedLevel,
		example: `a connect v=5
			a unsubscribe filter=$unused/x`,
		other: `UNSUBACK 00`,
		today: `UNSUBACK 11`,
	},
}
