#!/bin/bash
#SBATCH --cpus-per-task=4
#SBATCH --time=1-00:00:00
#SBATCH --signal=B:INT@120
#
# Runs a campaign on a Slurm cluster: an array of jobs, each of them a shard, and one that merges them.
#
#     ./slurm.sbatch DIR SHARDS ARGUMENT...
#     ./slurm.sbatch nightly 16 swarm power-loss --from 1 --seeds 1000000
#
# The arguments are those of 'quorate sim'. The same command goes on with a campaign that was ended by
# its time, scancel or a failure. DIR has to be one that all nodes see; the result is DIR/summary.txt.
# The lines above are sbatch's options for each job: add your partition and account.
set -eu

if [ $# -eq 0 ] || [ $# -eq 2 ]; then
    echo "usage: $0 DIR SHARDS ARGUMENT..., as in: $0 nightly 16 swarm --from 1 --seeds 1000000" >&2
    exit 2
elif [ $# -eq 1 ]; then
    exec quorate sim --merge "$1"/*/
fi

dir=$1 shards=$2
if [ -n "${SLURM_ARRAY_TASK_ID-}" ]; then
    shift 2
    out=$dir/$SLURM_ARRAY_TASK_ID
    if [ -e "$out/campaign.json" ]; then
        set -- --resume "$out"
    else
        set -- "$@" --shard "$SLURM_ARRAY_TASK_ID/$shards" --out "$out"
    fi
    # In the place of the shell, so that Slurm's signal reaches it.
    exec quorate sim "$@" --jobs "$SLURM_CPUS_PER_TASK"
fi

mkdir -p "$dir"
# The array waits for earlier ones of this campaign, so that no shard runs twice at once. With
# --dependency=singleton its own shards would wait for each other too, since they share their name.
queued=$(squeue --user="$(id -un)" --noheader --name="quorate-$dir" --format=%F)
earlier=$(sort -u <<<"$queued" | paste -sd : -)
array=$(sbatch --parsable --job-name="quorate-$dir" ${earlier:+"--dependency=afterany:$earlier"} \
    --array="1-$shards" --output="$dir/%a.log" --open-mode=append "$0" "$@")
sbatch --job-name="merge-$dir" --dependency="afterany:${array%%;*}" --cpus-per-task=1 \
    --output="$dir/summary.txt" "$0" "$dir"
echo "The result will be in $dir/summary.txt."
