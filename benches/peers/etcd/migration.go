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

// A server that is looked at, but not written to any more.
type holder struct {
	name string
	*side
	maintenance pb.MaintenanceClient
	auth        pb.AuthClient
}

func hold(name, address string) *holder {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
	must("connects to "+name, err)
	return &holder{name, newSide(name, address), pb.NewMaintenanceClient(connection), pb.NewAuthClient(connection)}
}

// Moves a store from etcd to quorate and back, and says whether all of it has survived.
func move(program string, seed int64, count int, dir string) int {
	any := "http://127.0.0.1:0"
	itself := startItself(dir)
	first := hold("etcd", itself.address)
	draw := &draw{Rand: rand.New(rand.NewSource(seed)), revision: 1}
	for range count {
		draw.note(draw.request().of(first.side))
	}
	first.addUsers()

	saved := filepath.Join(dir, "etcd.db")
	first.save(saved)
	restored := filepath.Join(dir, "restored")
	run(program, "restore", saved, "--data-dir", restored, "--initial-advertise-peer-urls", any)
	serve := []string{"serve", "--format", "json", "--log-level", "warn", "--listen-client-urls", any, "--listen-peer-urls", any}
	ours := start(program, append(serve, "--data-dir", restored)...)
	second := hold("quorate, from a snapshot", ours.address)
	differ := compareHolders(first, second)

	back := filepath.Join(dir, "quorate.db")
	second.save(back)
	third, stop := restoreEtcd(back, dir)
	defer stop()
	differ += compareHolders(first, third) + compareHashes(first, third)

	itself.stop()
	migrated := filepath.Join(dir, "migrated")
	run(program, "migrate", filepath.Join(dir, "etcd"), "--data-dir", migrated, "--initial-advertise-peer-urls", any)
	moved := start(program, append(serve, "--data-dir", migrated)...)
	defer moved.stop()
	fourth := hold("quorate, from a data directory", moved.address)
	differ += compareHolders(second, fourth) + compareHashes(second, fourth)
	ours.stop()
	fmt.Printf("seed %d, revision %d: %d differences\n", seed, draw.revision, differ)
	if differ > 0 {
		return 1
	}
	return 0
}

func run(program string, arguments ...string) {
	command := exec.Command(program, arguments...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	must("runs "+program+" "+arguments[0], command.Run())
}

func (h *holder) addUsers() {
	ctx := context.Background()
	_, err := h.auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "reader"})
	must("adds a role", err)
	_, err = h.auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "ann", Password: "secret"})
	must("adds a user", err)
	_, err = h.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "ann", Role: "reader"})
	must("grants a role", err)
	_, err = h.auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "all"})
	must("adds a user", err)
	_, err = h.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	if err != nil {
		_, err = h.auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "root"})
		must("adds a role", err)
		_, err = h.auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
		must("grants a role", err)
	}
}

// What a client gets that logs in: whether each password is still good.
func (h *holder) logins() string {
	ctx := context.Background()
	_, err := h.auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
	must("turns authentication on at "+h.name, err)
	said := ""
	for _, user := range [][2]string{{"ann", "secret"}, {"ann", "wrong"}, {"root", "all"}} {
		_, err := h.auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: user[0], Password: user[1]})
		said += fmt.Sprint(user[0], err == nil, " ")
	}
	token, err := h.auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: "all"})
	must("logs in at "+h.name, err)
	_, err = h.auth.AuthDisable(withToken(ctx, token.Token), &pb.AuthDisableRequest{})
	must("turns authentication off at "+h.name, err)
	return said
}

func (h *holder) save(path string) {
	stream, err := h.maintenance.Snapshot(context.Background(), &pb.SnapshotRequest{})
	must("takes a snapshot of "+h.name, err)
	file, err := os.Create(path)
	must("writes a snapshot", err)
	for {
		part, err := stream.Recv()
		if err == io.EOF {
			break
		}
		must("takes a snapshot of "+h.name, err)
		_, err = file.Write(part.Blob)
		must("writes a snapshot", err)
	}
	must("writes a snapshot", file.Close())
}

// As 'etcdutl snapshot restore' does.
func restoreEtcd(path, dir string) (*holder, func()) {
	manager := snapshot.NewV3(zap.NewNop())
	status, err := manager.Status(path)
	must("looks at quorate's snapshot", err)
	fmt.Printf("etcdutl: revision %d, %d keys, %d bytes\n", status.Revision, status.TotalKey, status.TotalSize)
	home := filepath.Join(dir, "back")
	must("restores quorate's snapshot", manager.Restore(snapshot.RestoreConfig{
		SnapshotPath:        path,
		Name:                "default",
		OutputDataDir:       filepath.Join(home, "etcd"),
		PeerURLs:            []string{"http://127.0.0.1:0"},
		InitialCluster:      "default=http://127.0.0.1:0",
		InitialClusterToken: "etcd-cluster",
	}))
	address, stop := startEtcd(home)
	return hold("etcd, from quorate's snapshot", address), stop
}

func (h *holder) status() (int64, int64) {
	ctx := context.Background()
	hash, err := h.maintenance.HashKV(ctx, &pb.HashKVRequest{})
	must("hashes "+h.name, err)
	return max(hash.CompactRevision, 1), hash.Header.Revision
}

func (h *holder) at(revision int64) string {
	all, err := h.kv.Range(context.Background(), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(all.Kvs, all.Count)
}

func (h *holder) beside() string {
	ctx := context.Background()
	leases, err := h.lease.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	must("lists leases of "+h.name, err)
	ids := map[int64]int64{}
	for _, lease := range leases.Leases {
		left, err := h.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: lease.ID})
		must("looks at a lease of "+h.name, err)
		ids[lease.ID] = left.GrantedTTL
	}
	ann, err := h.auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: "ann"})
	must("looks at a user of "+h.name, err)
	return fmt.Sprint(ids, ann.Roles, " ", h.logins())
}

func compareHolders(one, other *holder) int {
	differ := 0
	say := func(what, of, and string) {
		if of != and {
			differ++
			fmt.Printf("%s:\n  %s: %.400s\n  %s: %.400s\n", what, one.name, of, other.name, and)
		}
	}
	from, to := one.status()
	otherFrom, otherTo := other.status()
	say("revisions", fmt.Sprint(from, to), fmt.Sprint(otherFrom, otherTo))
	for revision := from; revision <= to && differ < 3; revision += 1 + (to-from)/1000 {
		say(fmt.Sprint("at revision ", revision), one.at(revision), other.at(revision))
	}
	say("now", one.at(0), other.at(0))
	say("leases and users", one.beside(), other.beside())
	return differ
}

func compareHashes(one, other *holder) int {
	from, to := one.status()
	// At the compaction itself etcd answers with a hash that it took before it.
	for revision := from + 1; revision <= to; revision += 1 + (to-from)/1000 {
		ctx, stop := context.WithTimeout(context.Background(), time.Minute)
		of, err := one.maintenance.HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		must("hashes "+one.name, err)
		and, err := other.maintenance.HashKV(ctx, &pb.HashKVRequest{Revision: revision})
		must("hashes "+other.name, err)
		stop()
		if of.Hash != and.Hash || of.CompactRevision != and.CompactRevision {
			fmt.Printf("HashKV at %d: %d, compacted at %d, and %d at %d\n", revision, of.Hash, of.CompactRevision, and.Hash, and.CompactRevision)
			return 1
		}
	}
	return 0
}
