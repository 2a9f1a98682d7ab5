# shellcheck shell=bash
# runs TAG VERSION
runs() {
  for pod in quorate-{0,1,2}; do
    prints ":$1\$" field "pod/$pod" '.spec.containers[0].image'
    prints "quorate_info.version=\"$2\"" probe "$pod" /metrics
  done
}

## A release of earlier parts is uninstalled, and no hook fails
if is_installed; then
  kubectl delete pod writer
  kubectl delete events,jobs --all
  helm uninstall quorate
  kubectl delete pvc,secrets --all
  prints '^$' kubectl get events --field-selector reason=FailedPreStopHook --output name
fi

## The chart and the programs of the previous release are installed
sed -i "s/^appVersion: .*/appVersion: $PREVIOUS_TAG/" previous-chart/Chart.yaml
chart=./previous-chart install_release
runs "$PREVIOUS_TAG" "$PREVIOUS"

## The release is upgraded with its values, and keeps its data
manual 'Upgrade' 0
settles_at 3
runs "$VERSION" "$VERSION"
for pod in quorate-{2,1,0}; do report_start "$pod"; done
writer_is_exact
