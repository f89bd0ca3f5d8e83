package replica_test

import (
	"reflect"
	"slices"
	"strings"
)

// A loaded machine must equal the one that wrote its records in every field, except as this file
// says. Before you add a field here, read all code that uses it: no outcome, effect, price or record
// may depend on the difference.

// reasons maps package.Type.field to a reason.
type reasons map[string]string

// because turns a table of reasons around. Each has a list of fields, in which ".field" has the
// same type as the field before it.
func because(table map[string]string) reasons {
	all := reasons{}
	for reason, names := range table {
		owner := ""
		for name := range strings.FieldsSeq(names) {
			if dot := strings.LastIndex(name, "."); dot > 0 {
				owner, name = name[:dot], name[dot:]
			}
			all[owner+name] = reason
		}
	}
	return all
}

// mayDiffer has the fields that are not compared.
var mayDiffer = because(map[string]string{
	"each transaction sets it before it reads it": `
		replica.Machine.submitter .wasted step.Step.Messages step.Meter.billed .unbilled`,
	"it holds for one event, and no checkpoint lies within an event": `
		replica.Machine.expectation replica.tree.event`,
	"it holds for one message, and the serial numbers only tell messages apart": `
		replica.matching.publisher .serial replica.session.match`,
	"a buffer that is written before it is read": `
		replica.Machine.decoder .loans record.Hasher.scratch lthash.Hash.stream replica.tree.entry
		leaf.Tree.sums .hasher`,

	"it remembers the result of a pure function, whose price is the same without it": `
		replica.Machine.topics replica.groups.lastKeys`,
	"it makes searches faster; their results and priced steps are the same without it": `
		topic.Names.cache`,
	"it remembers an answer together with its price, and is dropped when rules or nodes change": `
		replica.trustState.permits .permitsOf`,
	"it only decides when a map is copied to free memory": `
		replica.session.peak replica.queue.movablePeak claims.claimant.peak replica.lane.keptPeak
		replica.ownerships.peakByID .peakLive replica.sessionWork.peak .suspendedPeak topic.node.peak
		replica.checkedWills.peak`,

	"a counter for metrics, which begins at 0 with each start": `
		replica.Machine.outcomes replica.node.deaths .forbidden replica.Follower.Deaths
		limit.Counts.RetainedRefused .ConnectsRefused .SubscriptionsRefused .QueueRefused .QueueExpired
		.SharedLost .SharedDiverted .LastDiverted .BansRefused .EntriesRefused .WorkDone .WorkFailures
		.WorkDropped .Direct .DirectUnknown .DirectDiscarded .OnceRefused .ConditionsFailed .TimersFired
		.TimersCancelled .TimersRefused .ClaimsGranted .ClaimsLost .ClaimsRefused .FollowerDeaths`,
	"advice for the machine's own node, which no transaction reads": `
		replica.runningClock.submitter replica.assembly.since replica.partial.since bridges.bridge.unretained
		bridges.Table.filterChanges replica.work.filterChanges replica.groups.stirred`,
	"the node's hooks, which return nothing": `
		replica.Machine.observer replica.retained.observe`,

	"a position in a list whose items are compared in any order": `
		container.HeapPlace.HeapIndex replica.job.heapIndex replica.jobExpiry.heapIndex replica.retry.heapIndex
		replica.keptJob.heapIndex replica.blame.heapIndex replica.worker.heapIndex replica.workQueue.heapIndex
		replica.checkedWill.next .prev timers.Alarm.heapIndex topic.subscribers.index`,
	"it only decides when empty blocks are freed; but see hasOldReplayPrice": `
		replica.queue.emptied`,
	"it says which blocks expireQueue examines; examining one too many changes nothing, and is free": `
		replica.queue.expiring .overdue replica.block.heapIndex .expires`,
	"it is listed again after a load; the subjects that have ended since are skipped for free": `
		replica.review.subjects`,
	"runTimers sorts the timers into these before any command counts them; each is compared in its session": `
		replica.sessions.urgentTimers .otherTimers .overdue`,
})

// caches has the fields that are compared only if both machines have filled them.
var caches = because(map[string]string{
	"it is computed at its first use, which is free": `
		replica.trustState.view bridges.Table.view replica.followers.view replica.publisher.sender
		replica.session.clientHash`,
	"all its users treat an empty one like none": `
		replica.session.work`,
})

// itemsFunc returns the part of a value that must be equal.
type itemsFunc func(reflect.Value) []reflect.Value

// sameItems has the types and fields whose content must be equal, but not its arrangement.
var sameItems map[string]itemsFunc

func init() { // an initializer would refer to itself, through layoutOf
	sameItems = map[string]itemsFunc{
		// Only the first item is read. Where items can be equal, all of those are removed together.
		"container.Heap": inAnyOrder,
		// Whoever matches a topic sorts the subscribers, or only adds them up.
		"topic.subscribers.list": inAnyOrder,
		// They are only added up.
		"replica.followers.heavy": inAnyOrder,
		// No transaction walks these lists.
		"replica.checkedWills.first": linkedWills,

		// Their methods hide the arrangement.
		"container.FIFO":     fifoItems,
		"topic.Names.chunks": concatenated,
		"replica.charges":    usesByAccount,

		// Deleted blocks are skipped for free.
		"replica.queue.blocks":         withoutDeleted,
		"replica.sessions.unconverted": withoutDeleted,

		// See sessions.overdue above.
		"replica.timer.in": whetherSet,
		// The seed of a record that is not stored is never read.
		"record.State": seedIfRecorded,
	}
}

func elementsOf(list reflect.Value) []reflect.Value {
	items := make([]reflect.Value, list.Len())
	for i := range items {
		items[i] = list.Index(i)
	}
	return items
}

func inAnyOrder(list reflect.Value) []reflect.Value { return sortedByContent(elementsOf(list)) }

func concatenated(lists reflect.Value) (items []reflect.Value) {
	for _, list := range elementsOf(lists) {
		items = append(items, elementsOf(list)...)
	}
	return items
}

func fifoItems(q reflect.Value) []reflect.Value {
	ring := elementsOf(q.FieldByName("items"))
	start := q.FieldByName("start").Int()
	oldest := slices.Concat(ring[start:], ring[:start])[:q.FieldByName("size").Int()]
	return append(oldest, concatenated(q.FieldByName("later"))...)
}

func linkedWills(lists reflect.Value) (items []reflect.Value) {
	for _, account := range sortedByContent(lists.MapKeys()) {
		var owners []reflect.Value
		for will := lists.MapIndex(account); !will.IsNil(); will = will.Elem().FieldByName("next") {
			owners = append(owners, will.Elem().FieldByName("owner"))
		}
		items = append(items, account)
		items = append(items, sortedByContent(owners)...)
	}
	return items
}

func usesByAccount(charges reflect.Value) (items []reflect.Value) {
	first, others := charges.FieldByName("first"), charges.FieldByName("others")
	accounts := others.MapKeys()
	if !first.IsNil() {
		accounts = append(accounts, first)
	}

	for _, account := range sortedByContent(accounts) {
		if account.Equal(first) {
			items = append(items, account, charges.FieldByName("count"))
		} else {
			items = append(items, account, others.MapIndex(account))
		}
	}
	return items
}

func withoutDeleted(blocks reflect.Value) []reflect.Value {
	return slices.DeleteFunc(elementsOf(blocks), func(b reflect.Value) bool {
		return b.Elem().FieldByName("list").Len() == 0
	})
}

func whetherSet(v reflect.Value) []reflect.Value { return []reflect.Value{reflect.ValueOf(!v.IsNil())} }

func seedIfRecorded(state reflect.Value) []reflect.Value {
	if !state.FieldByName("recorded").Bool() {
		return nil
	}
	return []reflect.Value{state.FieldByName("seed"), state.FieldByName("deleted")}
}

// neverInState has the fields that TestARestartChangesNothing need not reach. They are compared all
// the same.
var neverInState = because(map[string]string{
	"it is empty between transactions": `
		step.Step.drops .dropIndex replica.Machine.resuming .task claims.Table.unsettled replica.groups.moving
		replica.lane.arrived .due replica.work.admitted .due .matched replica.matching.byCluster .groups .sessions`,
	"it is empty after a Flush": `
		step.Step.Changes record.State.changeIndex leaf.Tree.holes`,
	"Machine.Counts fills it in its copy": `
		limit.Counts.Applied .Repeated .Stale .Invalid .Ignored .Retained .RetainedBytes .Groups .Bans
		.Entries .EntryBytes .PermanentEntries .PermanentEntryBytes .WorkQueues .OnceIDs .Timers .TimerBytes
		.ClaimsHeld .ClaimsWaiting .ClaimsVacant .Followers .FollowersStarted`,
	"only commands and results have it": `
		command.Instructions.Once .Bid .Until .More command.Subscription.RetainHandling effect.Answer.Failed
		command.Message.lent .expired`,
})

// neverInCommands is the same for commands.
var neverInCommands = because(map[string]string{
	"it is not encoded": `command.Ack.Prompt command.Closure.Held command.Message.lent .expired`,
})
