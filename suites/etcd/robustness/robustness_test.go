// Package robustness runs the exploratory scenarios of etcd's robustness suite, with its traffic, faults and validation.
// Upstream's own test takes the order of writes from etcd's WAL. This one takes it from what the clients saw.
package robustness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/tests/v3/framework"
	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/failpoint"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/scenarios"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
)

const (
	// Traffic runs for this long before and after the fault.
	calm = time.Second
	// A compaction can overtake every watcher. The order of writes is then unknown, and the scenario runs again.
	attempts = 4
)

func TestMain(m *testing.M) {
	framework.E2eTestRunner.TestMain(m)
}

func TestExploratory(t *testing.T) {
	for _, scenario := range scenarios.Exploratory(t) {
		t.Run(scenario.Name, func(t *testing.T) {
			config := validate.Config{ExpectRevisionUnique: scenario.Traffic.ExpectUniqueRevision()}
			for range attempts {
				reports := record(t, scenario)
				writes, gap := orderedWrites(reports)
				// Without the writes, this still checks linearizability.
				result := validate.ValidateAndReturnVisualize(zaptest.NewLogger(t), config, reports, writes, 2*time.Minute)
				if err := result.Error(); err != nil {
					page, _ := filepath.Abs(fmt.Sprintf("history-%d.html", time.Now().Unix()))
					t.Fatalf("%v: see %s", errors.Join(err, porcupine.VisualizePath(result.Linearization.Model, result.Linearization.Info, page)), page)
				}
				if gap == nil {
					return
				}
				t.Log(gap)
			}
			t.Fatal("no attempt saw every revision")
		})
	}
}

func record(t *testing.T, scenario scenarios.TestScenario) []report.ClientReport {
	log := zaptest.NewLogger(t)
	scenario.Cluster.Logger, scenario.Cluster.GoFailEnabled = log, false
	cluster, err := e2e.NewEtcdProcessCluster(t.Context(), t, e2e.WithConfig(&scenario.Cluster))
	require.NoError(t, err)
	defer cluster.Close()
	fault, err := failpoint.PickRandom(cluster, scenario.Profile)
	require.NoError(t, err)

	if fault == failpoint.BlackholeUntilSnapshot {
		fault = pauseUntilSnapshot{fault}
	}

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	ids, start := identity.NewIDProvider(), time.Now()
	callers, watchers := client.NewSet(ids, start), client.NewSet(ids, start)
	struck, last := make(chan report.FailpointInjection, 1), make(chan int64, 1)
	var ofFault []report.ClientReport
	var background sync.WaitGroup
	defer func() {
		cancel()
		close(last)
		background.Wait()
		callers.Close()
		watchers.Close()
	}()
	watching := client.CollectClusterWatchEventsParam{Lg: log, Endpoints: cluster.EndpointsGRPC(), MaxRevisionChan: last, ClientSet: watchers}
	background.Go(func() { assert.NoError(t, client.CollectClusterWatchEvents(ctx, watching)) })
	background.Go(func() {
		defer close(struck)
		time.Sleep(calm)
		if outcome, err := failpoint.Inject(ctx, t, log, cluster, fault, start, ids); assert.NoError(t, err) {
			time.Sleep(calm)
			ofFault = outcome.Client
			struck <- outcome.FailpointInjection
		}
	})
	last <- report.OperationsMaxRevision(traffic.SimulateTraffic(ctx, t, log, cluster, scenario.Profile, scenario.Traffic, struck, callers))
	background.Wait()
	require.NoError(t, client.CheckEndOfTestHashKV(ctx, cluster))
	return slices.Concat(callers.Reports(), watchers.Reports(), ofFault)
}

// pauseUntilSnapshot replaces the fault that blocks a member's peer port until it needs a snapshot.
// A member of Balsa keeps up through the connections that it opens itself, so that fault would never end.
type pauseUntilSnapshot struct{ failpoint.Failpoint }

func (pauseUntilSnapshot) Name() string { return "pauseUntilSnapshot" }

func (pauseUntilSnapshot) Inject(ctx context.Context, _ *testing.T, _ *zap.Logger, cluster *e2e.EtcdProcessCluster, _ time.Time, _ identity.Provider) ([]report.ClientReport, error) {
	if err := cluster.Procs[0].Pause(); err != nil {
		return nil, err
	}
	defer cluster.Procs[0].Resume()
	settings := cluster.Cfg.ServerConfig
	for first := uint64(0); ; time.Sleep(calm / 4) {
		status, err := cluster.Procs[1].Etcdctl().Status(ctx)
		if err != nil {
			return nil, err
		}
		first = cmp.Or(first, status[0].RaftIndex)
		if status[0].RaftIndex > first+settings.SnapshotCount+settings.SnapshotCatchUpEntries {
			return nil, nil
		}
	}
}
