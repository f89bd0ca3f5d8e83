package trustplan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/trust/trustfile"
	"github.com/foxmq/foxmq/internal/users"
)

func strictFile(t *testing.T) *trustfile.File {
	return parse(t, fmt.Sprintf(`administrators = ["base"]
		nodes = {base = "%v", robot-1 = "%v"}
		[[scope]]
		users = ["robot-*"]
		nodes = ["%%u"]
		publish = ["state/robot-1"]
		first = ["task/#"]
		take = ["$queue/jobs", "$queue/own", "$queue/brief", "$queue/gone"]`, key("base"), key("robot-1")))
}

func TestTryListsWhoWouldLoseSomething(t *testing.T) {
	c := fleet(t, 2)
	c.Bridges = 1
	c.Queues = append(c.Queues,
		Queue{Name: "own", ClientsOwn: true}, Queue{Name: "brief", Expires: true}, Queue{Name: "other", Expires: true})
	robot := key("robot-1")
	c.Sessions = []Session{
		{ClientID: "robot-1", User: "robot-1", Node: robot, Will: "state/robot-1", Taken: []string{"$queue/jobs/#"}},
		{ClientID: "robot-1/a", User: "robot-1", Will: "a", Taken: []string{"$share/g/a", "$foxmq/claim/a"}},
		{ClientID: "odd", User: "robot-1", Node: robot},
		{ClientID: "robot-2", User: "robot-2", Node: robot, Connected: true},
		{ClientID: "robot-2/a", User: "robot-2", Node: key("spare")},
		{ClientID: "desk", User: "dispatcher", Node: key("base"), Connected: true},
		{ClientID: "old", UserUnknown: true},
		{ClientID: "$foxmq/durable/a", Node: key("base")},
		{ClientID: "$foxmq/durable/b", Node: robot},
	}
	want := []string{
		"robot-1/a,robot-1,will,publish", "robot-1/a,robot-1,subscription,take", "robot-1/a,robot-1,claim,take",
		"odd,robot-1,session,clients", "robot-2,robot-2,connection,nodes", "robot-2/a,robot-2,node,[nodes]",
		"desk,dispatcher,connection,users", "old,,owner,",
		"$foxmq/durable/b,robot-1,session,clients", "$foxmq/durable/b,robot-1,subscription,publish",
		",dispatcher,login,users", ",robot-2,topics,publish",
	}

	trial, err := c.Try(strictFile(t))
	var got []string
	for _, l := range trial.Losses {
		got = append(got, l.ClientID+","+l.User+","+l.Loses+","+l.Right)
	}
	if err != nil || !slices.Equal(got, want) || len(trial.Warnings) != 7 {
		t.Errorf("got %q, %q, %v", got, trial.Warnings, err)
	}
	wantParts(t, trial.Warnings, "two administrators", `"own" is a client's own`, `"brief" can expire`,
		`"gone" is missing`, `in use on "robot-1"`, key("spare").String(), key("robot-2").String())

	c.Users = nil
	c.Sessions = slices.Repeat([]Session{{UserUnknown: true}}, maxListed+3)
	if trial, _ := c.Try(strictFile(t)); len(trial.Losses) != maxListed || trial.More != 3 {
		t.Errorf("%d losses, and %d more", len(trial.Losses), trial.More)
	}

	c.Nodes = c.Nodes[1:]
	_, err = c.Try(strictFile(t))
	wantParts(t, err, "trust.toml:2:", "no present member")
}

func TestMayNamesTheNodesOrTheMissingRight(t *testing.T) {
	for want, q := range map[string]users.Question{
		`nodes ["base" "robot-1"]`: {User: "robot-1", Topic: "$foxmq/first/task/1"},
		`nodes ["base"]`:           {User: "robot-2", Topic: "$foxmq/delay/5/state/robot-1"},
		`"task/1" in publish`:      {User: "robot-1", Topic: "$foxmq/until/disconnect/task/1"},
		`"odd" in clients`:         {User: "robot-1", Client: "odd", Topic: "state/robot-1"},
		`"$queue/a" in take`:       {User: "robot-1", Subscribe: true, Topic: "$queue/a/#"},
		"never creates":            {User: "robot-1", Subscribe: true, Topic: "$queue/gone/#", NewQueue: true},
		"the anonymous user":       {Subscribe: true, Topic: "a"},
	} {
		wantParts(t, May(strictFile(t).Rules, &q).Why, want)
	}
}
