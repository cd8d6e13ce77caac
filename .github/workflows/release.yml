# Builds and publishes the archives, packages and images for a tag that `make tag` has made; see integration/release/README.md.
# This workflow has not run on GitHub yet. The tests in integration/release run its scripts with stand-ins for gh and docker.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: write
  packages: write # for GitHub's own container registry

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false

      - name: Build
        run: |
          make release VERSION="$GITHUB_REF_NAME"
          if [ "$(git -C bin/release/gonode.git rev-parse "$GITHUB_REF_NAME")" != "$(git rev-parse HEAD)" ]; then
            echo "::error::The files at $GITHUB_REF_NAME don't name that version. Tag a new version with make tag."
            exit 1
          fi

      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          [[ $GITHUB_REF_NAME == *-* ]] && prerelease=true || prerelease=false
          files=(bin/release/gonode_* bin/release/checksums.txt)
          notes="See [the changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
          if gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$prerelease" --notes "$notes" "${files[@]}"; then
            exit 0
          fi
          # The release exists if somebody has made it by hand, or if the job runs again. A complete one is left alone, because
          # it may be immutable. Otherwise, all files are replaced, so that they match the checksums.
          published=$(gh release view "$GITHUB_REF_NAME" --json assets --jq '.assets[] | select(.state == "uploaded") | .name')
          for file in "${files[@]}"; do
            if ! grep -qxF "${file##*/}" <<< "$published"; then
              gh release upload "$GITHUB_REF_NAME" --clobber "${files[@]}"
              break
            fi
          done

      # The manifests name the image that `make address` was given. This step comes last, so that the files are published even
      # if the registry refuses the image. Without secrets, it logs in with the token of this job, which GitHub's registry accepts.
      - name: Push the images
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          image=$(sed -n 's/^ *image: //p' deploy/kubernetes/deployment.yaml)
          if ! [[ $image =~ ^([^/]*[.:][^/]*)/ ]]; then
            echo "::notice::$image doesn't start with the host of a registry, so the images are published only as archives."
            exit 0
          fi
          docker login "${BASH_REMATCH[1]}" --username "$REGISTRY_USER" --password-stdin <<< "$REGISTRY_PASSWORD"
          platforms=()
          for file in bin/release/gonode_*_image_*.tar.gz; do
            name=$image-$(basename "${file##*_}" .tar.gz)
            docker load --input "$file"
            docker tag "gonode:${GITHUB_REF_NAME#v}" "$name"
            docker push "$name"
            platforms+=("$name")
          done
          docker manifest create "$image" "${platforms[@]}"
          docker manifest push "$image"
