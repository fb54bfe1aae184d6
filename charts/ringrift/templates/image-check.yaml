{{- /*
The first pod with the image is the hook's, for which Helm would wait five minutes without a word. So a new installation is
refused at once if it names the default image and no node has it. A render without access to the cluster sees no nodes.
*/}}
{{- $image := include "ringrift.image" . }}
{{- $isDefault := and (eq $image (printf "ghcr.io/ringrift/ringrift:%s" .Chart.AppVersion)) (not .Values.image.tag) }}
{{- if and $isDefault .Release.IsInstall .Values.rbac.create (ne .Values.image.pullPolicy "Never") (not .Values.image.pullSecrets) }}
{{- $nodes := get (lookup "v1" "Node" "" "") "items" }}
{{- if and $nodes (not (contains (quote $image) (toJson $nodes))) }}
{{- fail (printf "the default image %s is not published. Build one with `make push REGISTRY=HOST/PROJECT`, and add `--set image.repository=HOST/PROJECT/ringrift --set image.tag=dev`. If a mirror serves that name, add `--set image.tag=%s`" $image .Chart.AppVersion) }}
{{- end }}
{{- end }}
