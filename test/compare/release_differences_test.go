package compare

// releaseDifferences lists all that a client gets differently from today's FoxMQ than from a release.
// A program that was written for a release must keep working, so each entry says why it does, or why
// the release's result was wrong.
var releaseDifferences = []difference{
	{
		row:      "A job that was blamed for a crash has one attempt left",
		releases: []string{"0.5.0"},
		reason: `It runs alone for a while. In 0.5.0 a good job became a dead letter if the job behind it
			crashed the worker, although the manual said that a crashing job spares the others.`,
		ends: hasBlamedJobOnLastAttempt,
		example: `a connect v=5 picky filter=$queue/~/~/work/# qos=1 foxmq-job=1 foxmq-queue-max-attempts=2
			a burst topic=work/a say=hard count=2 qos=1
			a drop
			a connect v=5 picky
			a subscribe filter=$queue/~ qos=1 foxmq-job=1`,
		other: `SUBACK 01, "work/a" "hard-00000" qos=1 foxmq-attempt=2, "work/a" "hard-00001" qos=1 foxmq-attempt=1`,
		today: `SUBACK 01, "work/a" "hard-00000" qos=1 foxmq-attempt=2`,
	},
	{
		row:      "A job that was blamed for a crash has further attempts",
		releases: []string{"0.6.0"},
		reason: `It runs beside other jobs, and is alone only for the beginning of its last attempt. In 0.6.0
			a job that waits for others never ended. A good job still does not become a dead letter.`,
		ends: hasBlamedJob,
		example: `a connect v=5 picky filter=$queue/~/~/work/# qos=1 foxmq-job=1
			a burst topic=work/a say=hard count=2 qos=1
			a drop
			a connect v=5 picky
			a subscribe filter=$queue/~ qos=1 foxmq-job=1`,
		other: `SUBACK 01, "work/a" "hard-00000" qos=1 foxmq-attempt=2`,
		today: `SUBACK 01, "work/a" "hard-00000" qos=1 foxmq-attempt=2, "work/a" "hard-00001" qos=1 foxmq-attempt=1`,
	},
	{
		row:      "A client connects to a keyed group whose messages wait for an offline member",
		releases: []string{"0.5.0"},
		reason: `It takes the waiting messages of its keys, as 0.6.0 has promised. In 0.5.0 they stayed with the
			offline member, and newer ones overtook them. A group cannot do both.`,
		avoid: joinsKeyedGroupPersistently,
		example: `a connect resume filter=$share/foxmq-by-topic.g/x qos=1
			a drop
			b connect
			b publish topic=x say=m qos=1
			b subscribe filter=$share/foxmq-by-topic.g/x qos=1`,
		other: `SUBACK 01`,
		today: `SUBACK 01, "x" "m" qos=1`,
	},
	{
		row:      "A persistent session leaves its group, and disconnects without acknowledging",
		releases: []string{"0.5.0"},
		reason: `The message goes back to the group even if all other members are offline, as 0.6.0 has promised.
			In 0.5.0 it waited for a client that had left, until its session ended. A group cannot do both.`,
		avoid: leavesGroupPersistently,
		example: `a connect resume picky filter=$share/g/x qos=1
			a publish topic=x say=hard qos=1
			b connect resume filter=$share/g/x qos=1
			b drop
			a unsubscribe filter=$share/g/x
			a drop
			b connect resume`,
		other: `CONNACK present`,
		today: `CONNACK present, "x" "hard" qos=1`,
	},
	{
		row:      "A worker asks for foxmq-keep-jobs=only",
		releases: []string{"0.5.0"},
		reason:   `0.5.0 refused this value, so no working program sends it.`,
		avoid:    func(s situation) bool { return s.text("foxmq-keep-jobs") == "only" },
		example: `a connect v=5
			a subscribe filter=$queue/~/~/work/# foxmq-keep-jobs=only`,
		other: `SUBACK 83 (foxmq-keep-jobs has a value other than 1; set it to 1 or leave it out)`,
		today: `SUBACK 00 foxmq-keep-jobs=only`,
	},
	{
		row:      "A worker's settings differ from those of its queue",
		releases: []string{"0.5.0"},
		reason:   `SUBACK explains that. Its reason code is the same, and so is the queue.`,
		excuse:   forgetText(` \(the queue "~" exists with other settings.*?\)( foxmq-queue-[^ ]+)+`),
		example: `a connect v=5 filter=$queue/~/~/work/#
			a subscribe filter=$queue/~ foxmq-queue-prefetch=1`,
		other: `SUBACK 00`,
		today: `SUBACK 00 (the queue "~" exists with other settings, ` +
			"which only `foxmq queue set` changes: prefetch is 32, not 1) foxmq-queue-prefetch=32",
	},
	{
		row:      "A full queue drops a new job",
		releases: []string{"0.5.0"},
		reason:   `The acknowledgement and the result explain that. They still report a success.`,
		excuse: forgetText(` \(a work queue had no room, and dropped the job \(\w+\)\)| foxmq-dropped=\w+` +
			`|,"dropped":"\w+"`),
		example: `a connect v=5 picky filter=$queue/~/~/work/# qos=1 foxmq-queue-max-messages=1
			a publish topic=work/a say=hard qos=1
			a publish topic=work/a say=m qos=1`,
		other: `PUBACK`,
		today: `PUBACK (a work queue had no room, and dropped the job (queue_full)) foxmq-dropped=queue_full`,
	},
	{
		row:      "An invalid value is refused",
		releases: []string{"0.5.0"},
		reason:   `These reason strings have other words. They are for people, and no package of FoxMQ compares them.`,
		excuse: reword(
			"want SECONDS/TOPIC after the prefix for a delay,", "want $foxmq/delay/SECONDS/TOPIC,",
			"has an unknown value; set it to 1 or only, or", "has a value other than 1; set it to 1 or",
		),
		example: `a connect v=5
			a publish topic=$foxmq/delay/soon/~/x qos=1`,
		other: `PUBACK 83 (want $foxmq/delay/SECONDS/TOPIC, with a whole number of seconds)`,
		today: `PUBACK 83 (want SECONDS/TOPIC after the prefix for a delay, with a whole number of seconds)`,
	},
}
