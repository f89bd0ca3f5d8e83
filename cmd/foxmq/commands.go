package main

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/admincmd"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/clientcmd"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/datacmd"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/devcmd"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/membercmd"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/nodecmd"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/statuscmd"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/usercmd"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// addCommands adds all commands to the root, under the headings that the help shows.
func addCommands(root *cobra.Command) {
	cmdline.AddSection(root, "Run nodes",
		nodecmd.NewSetup(),
		nodecmd.NewDeploy(),
		nodecmd.NewDeployHost(),
		nodecmd.NewUpgrade(),
		nodecmd.NewUpgradeHost(),
		nodecmd.NewRun(),
		nodecmd.NewCheck(),
		nodecmd.NewImport(clientcmd.NewImportRetained()),
		devcmd.NewDev(),
		nodecmd.NewAddressBook(),
	)
	cmdline.AddSection(root, "Use the broker",
		clientcmd.NewPub(),
		clientcmd.NewSub(),
		clientcmd.NewGet(),
		clientcmd.NewClaim(),
		clientcmd.NewRequest(),
		clientcmd.NewReply(),
		clientcmd.NewReceipt(),
		devcmd.NewBench(),
	)
	cmdline.AddSection(root, "Control access",
		usercmd.NewUser(),
		admincmd.NewToken(),
		admincmd.NewBan(),
		admincmd.NewDisconnect(),
		admincmd.NewQuota(),
	)
	cmdline.AddSection(root, "Manage messages",
		admincmd.NewSession(),
		admincmd.NewQueue(),
		admincmd.NewClaims(),
		admincmd.NewTimers(),
		admincmd.NewRetained(),
		admincmd.NewHistory(),
		admincmd.NewBridge(),
		admincmd.NewUnordered(),
	)
	cmdline.AddSection(root, "Watch the cluster",
		statuscmd.NewHealth(),
		statuscmd.NewStatus(),
		admincmd.NewClients(),
		statuscmd.NewLimits(),
		statuscmd.NewTrace(),
	)
	cmdline.AddSection(root, "Maintain the cluster",
		membercmd.NewMembers(datacmd.NewMembersRecover()),
		membercmd.NewInvite(),
		membercmd.NewFollower(),
		membercmd.NewTrust(),
		admincmd.NewLevel(),
		admincmd.NewSetTime(),
		admincmd.NewDrain(),
		admincmd.NewRebalance(),
		admincmd.NewFound(),
		datacmd.NewBackup(),
		datacmd.NewRestore(nodecmd.NewSiteRestore()),
		datacmd.NewLog(),
	)

	cmdline.AddSection(root, "Other", newVersion())
	root.SetHelpCommandGroupID("Other")
	root.SetCompletionCommandGroupID("Other")
}

func newVersion() *cobra.Command {
	cmd := cmdline.NewCommand("version", "Print the version")
	cmd.Run = func(cmd *cobra.Command, _ []string) {
		fmt.Fprintln(cmd.OutOrStdout(), versionLine())
	}
	return cmd
}

func versionLine() string {
	return fmt.Sprintf("foxmq %s %s/%s %s", buildinfo.Version(), runtime.GOOS, runtime.GOARCH, runtime.Version())
}
