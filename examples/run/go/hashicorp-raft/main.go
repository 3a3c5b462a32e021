// Hashicorp-raft keeps lists in HashiCorp's Raft, with its stores on BoltDB and in files.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"examples/lists"
)

var (
	directory = flag.String("directory", "", "where the data is")
	address   = flag.String("address", "", "this server's address for its peers")
	peers     = flag.String("peers", "", "those of all servers, with commas")
	entries   = flag.Uint64("entries", 10, "entries between two snapshots, and before the last")
)

type store map[string]string

func (s store) Apply(entry *raft.Log) any {
	var ops []lists.Op
	lists.Must(0, json.Unmarshal(entry.Data, &ops))
	responses := make([]lists.Response, len(ops))
	for i, op := range ops {
		if list := s[op.Key]; op.Value == "" {
			responses[i].Value = &list
		} else {
			s[op.Key] = list + op.Value
		}
	}
	return responses
}

func (s store) Snapshot() (raft.FSMSnapshot, error) {
	data, err := json.Marshal(s)
	return snapshot(data), err
}

func (s store) Restore(source io.ReadCloser) error {
	clear(s)
	return json.NewDecoder(source).Decode(&s)
}

type snapshot []byte

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (snapshot) Release() {}

func main() {
	flag.Parse()
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel = raft.ServerID(*address), "info"
	config.HeartbeatTimeout, config.ElectionTimeout = 300*time.Millisecond, 300*time.Millisecond
	config.LeaderLeaseTimeout, config.SnapshotInterval = 150*time.Millisecond, 500*time.Millisecond
	config.SnapshotThreshold, config.TrailingLogs = *entries, *entries
	log := lists.Must(boltdb.NewBoltStore(*directory + "/raft.db"))
	snapshots := lists.Must(raft.NewFileSnapshotStore(*directory, 2, os.Stderr))
	transport := lists.Must(raft.NewTCPTransport(*address, nil, 3, time.Second, os.Stderr))
	if !lists.Must(raft.HasExistingState(log, log, snapshots)) {
		var founders raft.Configuration
		for peer := range strings.SplitSeq(*peers, ",") {
			founders.Servers = append(founders.Servers, raft.Server{ID: raft.ServerID(peer), Address: raft.ServerAddress(peer)})
		}
		lists.Must(0, raft.BootstrapCluster(config, log, log, snapshots, transport, founders))
	}
	server := lists.Must(raft.NewRaft(config, store{}, log, log, snapshots, transport))
	lists.Serve(func(ops []lists.Op) lists.Answer {
		if rand.IntN(200) == 0 {
			server.LeadershipTransfer()
		}
		applied := server.Apply(lists.Must(json.Marshal(ops)), time.Second)
		switch err := applied.Error(); {
		case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
			return lists.Fail(err)
		case err != nil:
			return lists.Info(err)
		}
		return lists.OK(applied.Response().([]lists.Response))
	})
}
