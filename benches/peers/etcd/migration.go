package main

import (
	"context"
	"fmt"
	"io"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// The clients of a server that holds one copy of the migrated store.
type storeCopy struct {
	name string
	*endpoint
	maintenance pb.MaintenanceClient
	auth        pb.AuthClient
}

func connectToCopy(name, address string) *storeCopy {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
	must("connect to "+name, err)
	return &storeCopy{name, newEndpoint(name, address), pb.NewMaintenanceClient(connection), pb.NewAuthClient(connection)}
}

// Migrates a store from etcd to quorate and back. Returns exit code 1 if any copy differs.
func checkMigration(program string, seed int64, count int, dir string) int {
	anyPort := "http://127.0.0.1:0"
	source := startEtcdProcess(dir)
	first := connectToCopy("etcd", source.address)
	gen := &generator{Rand: rand.New(rand.NewSource(seed)), revision: 1}
	for range count {
		gen.observe(gen.request().sendTo(first.endpoint))
	}
	first.addUsers()

	saved := filepath.Join(dir, "etcd.db")
	first.save(saved)
	restored := filepath.Join(dir, "restored")
	run(program, "restore", saved, "--data-dir", restored, "--initial-advertise-peer-urls", anyPort)
	serve := []string{"serve", "--format", "json", "--log-level", "warn", "--listen-client-urls", anyPort, "--listen-peer-urls", anyPort}
	ours := start(program, append(serve, "--data-dir", restored)...)
	second := connectToCopy("quorate, from a snapshot", ours.address)
	differences := compareCopies(first, second)

	back := filepath.Join(dir, "quorate.db")
	second.save(back)
	third, stop := restoreEtcd(back, dir)
	defer stop()
	differences += compareCopies(first, third) + compareHashes(first, third)

	source.stop()
	migrated := filepath.Join(dir, "migrated")
	run(program, "migrate", filepath.Join(dir, "etcd"), "--data-dir", migrated, "--initial-advertise-peer-urls", anyPort)
	moved := start(program, append(serve, "--data-dir", migrated)...)
	defer moved.stop()
	fourth := connectToCopy("quorate, from a data directory", moved.address)
	differences += compareCopies(second, fourth) + compareHashes(second, fourth)
	ours.stop()
	fmt.Printf("seed %d, revision %d: %d differences\n", seed, gen.revision, differences)
	if differences > 0 {
		return 1
	}
	return 0
}

func run(program string, arguments ...string) {
	command := exec.Command(program, arguments...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	must("run "+program+" "+arguments[0], command.Run())
}

func (s *storeCopy) addUsers() {
	ctx := context.Background()
	_, err := s.auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "reader"})
	must("add a role", err)
	_, err = s.auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "ann", Password: "secret"})
	must("add a user", err)
	_, err = s.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "ann", Role: "reader"})
	must("grant a role", err)
	_, err = s.auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "all"})
	must("add a user", err)
	_, err = s.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	if err != nil {
		_, err = s.auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "root"})
		must("add a role", err)
		_, err = s.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
		must("grant a role", err)
	}
}

// Reports which logins succeed, to show that the passwords have survived the migration.
func (s *storeCopy) logins() string {
	ctx := context.Background()
	_, err := s.auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
	must("turn authentication on at "+s.name, err)
	outcomes := ""
	for _, user := range [][2]string{{"ann", "secret"}, {"ann", "wrong"}, {"root", "all"}} {
		_, err := s.auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: user[0], Password: user[1]})
		outcomes += fmt.Sprint(user[0], err == nil, " ")
	}
	token, err := s.auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: "all"})
	must("log in at "+s.name, err)
	_, err = s.auth.AuthDisable(withToken(ctx, token.Token), &pb.AuthDisableRequest{})
	must("turn authentication off at "+s.name, err)
	return outcomes
}

func (s *storeCopy) save(path string) {
	stream, err := s.maintenance.Snapshot(context.Background(), &pb.SnapshotRequest{})
	must("take a snapshot of "+s.name, err)
	file, err := os.Create(path)
	must("write a snapshot", err)
	for {
		part, err := stream.Recv()
		if err == io.EOF {
			break
		}
		must("take a snapshot of "+s.name, err)
		_, err = file.Write(part.Blob)
		must("write a snapshot", err)
	}
	must("write a snapshot", file.Close())
}

// Restores a snapshot as 'etcdutl snapshot restore' does, and starts etcd on it.
func restoreEtcd(path, dir string) (*storeCopy, func()) {
	manager := snapshot.NewV3(zap.NewNop())
	status, err := manager.Status(path)
	must("inspect quorate's snapshot", err)
	fmt.Printf("etcdutl: revision %d, %d keys, %d bytes\n", status.Revision, status.TotalKey, status.TotalSize)
	home := filepath.Join(dir, "back")
	must("restore quorate's snapshot", manager.Restore(snapshot.RestoreConfig{
		SnapshotPath:        path,
		Name:                "default",
		OutputDataDir:       filepath.Join(home, "etcd"),
		PeerURLs:            []string{"http://127.0.0.1:0"},
		InitialCluster:      "default=http://127.0.0.1:0",
		InitialClusterToken: "etcd-cluster",
	}))
	address, stop := startEtcd(home)
	return connectToCopy("etcd, from quorate's snapshot", address), stop
}

func (s *storeCopy) revisionRange() (int64, int64) {
	ctx := context.Background()
	hash, err := s.maintenance.HashKV(ctx, &pb.HashKVRequest{})
	must("hash "+s.name, err)
	return max(hash.CompactRevision, 1), hash.Header.Revision
}

func (s *storeCopy) keysAt(revision int64) string {
	all, err := s.kv.Range(context.Background(), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(all.Kvs, all.Count)
}

func (s *storeCopy) leasesAndUsers() string {
	ctx := context.Background()
	leases, err := s.lease.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	must("list leases of "+s.name, err)
	ids := map[int64]int64{}
	for _, lease := range leases.Leases {
		ttl, err := s.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: lease.ID})
		must("inspect a lease of "+s.name, err)
		ids[lease.ID] = ttl.GrantedTTL
	}
	ann, err := s.auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: "ann"})
	must("inspect a user of "+s.name, err)
	return fmt.Sprint(ids, ann.Roles, " ", s.logins())
}

func compareCopies(one, other *storeCopy) int {
	differences := 0
	expectEqual := func(what, expected, actual string) {
		if expected != actual {
			differences++
			fmt.Printf("%s:\n  %s: %.400s\n  %s: %.400s\n", what, one.name, expected, other.name, actual)
		}
	}
	from, to := one.revisionRange()
	otherFrom, otherTo := other.revisionRange()
	expectEqual("revisions", fmt.Sprint(from, to), fmt.Sprint(otherFrom, otherTo))
	for revision := from; revision <= to && differences < 3; revision += 1 + (to-from)/1000 {
		expectEqual(fmt.Sprint("at revision ", revision), one.keysAt(revision), other.keysAt(revision))
	}
	expectEqual("now", one.keysAt(0), other.keysAt(0))
	expectEqual("leases and users", one.leasesAndUsers(), other.leasesAndUsers())
	return differences
}

func compareHashes(one, other *storeCopy) int {
	from, to := one.revisionRange()
	// The compacted revision is skipped, because etcd returns a hash from before the compaction.
	for revision := from + 1; revision <= to; revision += 1 + (to-from)/1000 {
		ctx, stop := context.WithTimeout(context.Background(), time.Minute)
		expected, err := one.maintenance.HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		must("hash "+one.name, err)
		actual, err := other.maintenance.HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		must("hash "+other.name, err)
		stop()
		if expected.Hash != actual.Hash || expected.CompactRevision != actual.CompactRevision {
			fmt.Printf("HashKV at %d: %d, compacted at %d, and %d at %d\n", revision, expected.Hash, expected.CompactRevision, actual.Hash, actual.CompactRevision)
			return 1
		}
	}
	return 0
}
