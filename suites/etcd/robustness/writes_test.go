package robustness

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
)

// orderedWrites returns requests that repeat the history. Acknowledged requests take precedence over watch events,
// so that validation compares the events with an independent source.
func orderedWrites(reports []report.ClientReport) ([]model.EtcdRequest, error) {
	changes, acknowledged := watchedChanges(reports), map[int64]bool{}
	var grants, writes, undecided []model.EtcdRequest
	for _, client := range reports {
		for _, call := range client.KeyValue {
			request, response := call.Input.(model.EtcdRequest), call.Output.(model.MaybeEtcdResponse)
			if response.Error != "" {
				undecided = append(undecided, withoutPuts(request)...)
			} else if made := acknowledgedChanges(request, response); len(made) > 0 {
				changes[response.Revision], acknowledged[response.Revision] = made, true
			}
		}
	}
	lastPuts, last := map[string]*model.PutOptions{}, report.OperationsMaxRevision(reports)
	for revision := int64(2); revision <= last || len(writes) < len(changes); revision++ {
		made := changes[revision]
		if made == nil {
			return nil, fmt.Errorf("no client saw revision %d", revision)
		}
		// Validation takes a deletion here for the client's only deletion of that key, and derives times from that.
		// So what may be the end of a lease must look like one.
		if !acknowledged[revision] && looksLikeRevocation(made, lastPuts) {
			for _, operation := range made {
				lastPuts[operation.Delete.Key].LeaseID = revision
			}
			grants = append(grants, model.EtcdRequest{Type: model.LeaseGrant, LeaseGrant: &model.LeaseGrantRequest{LeaseID: revision}})
			writes = append(writes, model.EtcdRequest{Type: model.LeaseRevoke, LeaseRevoke: &model.LeaseRevokeRequest{LeaseID: revision}})
			continue
		}
		for index := range made {
			if isPut(made[index]) {
				lastPuts[made[index].Put.Key] = &made[index].Put
			}
		}
		writes = append(writes, transaction(made))
	}
	if len(writes) == 0 {
		return nil, errors.New("nothing was written")
	}
	return slices.Concat(grants, writes, undecided), nil
}

// withoutPuts returns the part of a failed request that may have taken effect unseen. Validation would drop the request
// if that were missing from the writes. At their end, it may have happened at any time.
func withoutPuts(request model.EtcdRequest) []model.EtcdRequest {
	switch request.Type {
	case model.Compact:
		return []model.EtcdRequest{request}
	case model.Txn:
		return []model.EtcdRequest{transaction(slices.DeleteFunc(slices.Clone(request.Txn.AllOperations()), isPut))}
	}
	return nil
}

func looksLikeRevocation(made []model.EtcdOperation, lastPuts map[string]*model.PutOptions) bool {
	for index, operation := range made {
		if isPut(operation) || lastPuts[operation.Delete.Key] == nil || index > 0 && made[index-1].Delete.Key > operation.Delete.Key {
			return false
		}
	}
	return true
}

func isPut(operation model.EtcdOperation) bool {
	return operation.Type == model.PutOperation
}

func transaction(operations []model.EtcdOperation) model.EtcdRequest {
	return model.EtcdRequest{Type: model.Txn, Txn: &model.TxnRequest{OperationsOnSuccess: operations}}
}

func acknowledgedChanges(request model.EtcdRequest, response model.MaybeEtcdResponse) (made []model.EtcdOperation) {
	if request.Type != model.Txn || response.Txn == nil {
		return nil
	}
	branch := request.Txn.OperationsOnSuccess
	if response.Txn.Failure {
		branch = request.Txn.OperationsOnFailure
	}
	for index, operation := range branch {
		// orderedWrites makes leases of its own.
		operation.Put.LeaseID = 0
		if operation.Type == model.PutOperation || response.Txn.Results[index].Deleted > 0 {
			made = append(made, operation)
		}
	}
	return made
}

func watchedChanges(reports []report.ClientReport) map[int64][]model.EtcdOperation {
	changes := map[int64][]model.EtcdOperation{}
	for _, client := range reports {
		for _, watch := range client.Watch {
			if watch.Request.Key != "" {
				continue
			}
			seen := map[int64][]model.EtcdOperation{}
			for _, response := range watch.Responses {
				for _, event := range response.Events {
					operation := model.EtcdOperation{Type: event.Type, Delete: model.DeleteOptions{Key: event.Key}}
					operation.Put = model.PutOptions{Key: event.Key, Value: event.Value}
					seen[event.Revision] = append(seen[event.Revision], operation)
					changes[event.Revision] = seen[event.Revision]
				}
			}
		}
	}
	return changes
}
