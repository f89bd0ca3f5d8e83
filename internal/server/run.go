package server

import (
	"context"
	"errors"
	"fmt"
	"os"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Run runs the node until ctx ends, and returns nil after a clean stop. Call it only once.
func (s *Server) Run(ctx context.Context) error {
	err := s.runInstances(ctx)
	s.sources.Close()
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.finished = true
	s.runErr = err
	s.inside.Close()
	s.notifyChange()
	return err
}

// runInstances runs one instance after another until ctx ends or an instance fails permanently. A
// node that has fetched a checkpoint restarts from its disk. A node whose state is unusable
// restarts without it, and fetches a checkpoint. A node without data restarts when its peers report
// that the cluster was founded with another address book.
func (s *Server) runInstances(ctx context.Context) (err error) {
	c := &s.config
	if c.Dir == "" {
		c.Dir, err = os.MkdirTemp("", "foxmq-")
		if err != nil {
			return fmt.Errorf("make a temporary directory: %w", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(c.Dir)) }()
	}

	id, err := identity.Load(c.identity())
	if err != nil {
		return err
	}
	s.noteGitFailure(id.KeepOutOfGit())
	c.warnOfKeyFile(id)
	c.Settings.Start(c.facts(ctx, id, s.asked))

	if err := s.joinAtStart(ctx, id); err != nil {
		return err
	}

	for {
		hadCertificate := files.Exists(id.CertificateFile())
		i, err := s.open(id, platform.From(ctx))
		if !hadCertificate && files.Exists(id.CertificateFile()) {
			s.noteGitFailure(id.IgnoreMade(id.CertificateFile()))
		}

		if err == nil {
			s.pinPorts(i)
			s.setInstance(i)
			err = i.run(ctx, s.inside)
			s.setInstance(nil)
			s.hasConnected = s.hasConnected || id.Follower && i.hasConnected()
		}

		var again bool
		if id.Follower {
			again, err = s.prepareFollowerRestart(ctx, id, err)
		} else {
			again, err = s.prepareRestart(id, err)
		}
		if !again {
			return err
		}
	}
}

// noteGitFailure logs why the node could not keep its files out of git. That is usual in a directory that
// is mounted read-only.
func (s *Server) noteGitFailure(err error) {
	if err != nil {
		s.log.Debug("cannot write "+identity.GitIgnoreFile, zap.Error(err))
	}
}
