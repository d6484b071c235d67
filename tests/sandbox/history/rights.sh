#!/bin/bash
grant() {
  kubectl -n shop create rolebinding "$1" --clusterrole "$2" --user "$1"
  eventually 0 yes kubectl -n shop --as "$1" auth can-i list "$3"
}

kubectl create namespace shop
kubectl -n shop create configmap c --from-literal owner=former
former=$(revision -n shop cm c)
kubectl delete namespace shop
kubectl create namespace shop
kubectl -n shop create configmap c --from-literal owner=current
kubectl -n shop create secret generic hidden
kubectl create configmap shop
elsewhere=$(revision cm shop)

kubectl create clusterrole maps --verb get,list --resource configmaps
kubectl -n shop create rolebinding historian --clusterrole balsa:history-viewer --user historian
grant reader maps configmaps
grant viewer view configmaps

for user in reader historian; do
  refuses forbidden balsa history cm/c -n shop --as $user
  refuses forbidden balsa why cm/c -n shop --as $user
  refuses forbidden balsa at now -n shop --as $user -- kubectl get cm
done
refuses forbidden balsa changes -n shop --as reader
says 'No changes found' balsa changes -n shop --as historian

viewer=(-n shop --as viewer)
says current balsa history cm/c -o json "${viewer[@]}"
says current balsa at now "${viewer[@]}" -- kubectl get cm -o yaml
omits 'hidden|deleted|configmap/shop' balsa changes --unfold "${viewer[@]}"
says '"items":\[\]' kubectl --as viewer get --raw "/apis/history.balsa.local/v1/namespaces/shop/changes?revision=$elsewhere"
refuses forbidden balsa history secret/hidden "${viewer[@]}"
refuses forbidden balsa changes -A --as viewer
refuses forbidden balsa history forget cm/c --yes "${viewer[@]}"
refuses forbidden balsa history policy "${viewer[@]}"
kubectl -n shop label cm c a=b
refuses 'cannot update' balsa undo cm/c --yes "${viewer[@]}"

# The former namespace of that name is closed to the new one's users.
omits former balsa history cm/c -o json "${viewer[@]}"
refuses "today's namespace" balsa at "$former" "${viewer[@]}" -- kubectl get cm c
says former balsa history cm/c -n shop -o json
