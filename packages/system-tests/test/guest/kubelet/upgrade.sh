# shellcheck shell=bash
runs() { for pod in quorate-{0,1,2}; do prints "quorate_info.version=\"$1\"" probe "$pod" /metrics; done; }

## A release of earlier parts is uninstalled, and no hook fails
if is_installed; then
  kubectl delete pod writer
  kubectl delete events,jobs --all
  helm uninstall quorate
  kubectl delete pvc,secrets --all
  prints '^$' kubectl get events --field-selector reason=FailedPreStopHook --output name
fi

## The chart and the programs of the previous release are installed
[ "$PREVIOUS" != "$VERSION" ] || { echo "Both images would have the tag $VERSION: raise the version first."; exit 1; }
chart=./previous-chart install_release
runs "$PREVIOUS"

## The release is upgraded with its values, and keeps its data
manual 'Upgrade' 0
settles_at 3
runs "$VERSION"
for pod in quorate-{2,1,0}; do report_start "$pod"; done
writer_is_exact
