#!/bin/bash
#SBATCH --cpus-per-task=4
#SBATCH --time=1-00:00:00
#SBATCH --signal=B:INT@120
#
# Runs a campaign on a Slurm cluster: an array of jobs, each of them a shard, and one that merges them.
#
#     ./slurm.sbatch DIR SHARDS [sim|run|test] ARGUMENT...
#     ./slurm.sbatch nightly 16 sim swarm power-loss --from 1 --runs 2000000
#     ./slurm.sbatch shop 16 run compose.yaml --images saved --from 1 --for 8h
#     ./slurm.sbatch flaky 16 test --from 1 --for 1h -- go test ./...
#
# The arguments are those of that command of quorate, which is 'sim' by default. Each campaign needs a
# new DIR. The same line with --continue as its first ARGUMENT goes on with one that was ended by Slurm's
# time limit, scancel or a lost node. A requeued job goes on by itself. All nodes have to see DIR
# and the working directory. The result is DIR/summary.txt, and the exit code of the job merge-DIR.
# The lines above are sbatch's options for each job: add your partition and account.
set -eu

# The job that merges gets DIR, the array's ID and the command. By hand, the ID may be left out.
case $#:${2-} in
    4:--launch) exec quorate "$4" --merge "$1" --launch "$3" ;;
    1: | 2:sim | 2:run | 2:test) exec quorate "${2-sim}" --merge "$1" ;;
    0: | 2:* | *:*[!0-9]*)
        echo "usage: $0 DIR SHARDS [sim|run|test] ARGUMENT..." >&2
        echo "as in: $0 nightly 16 run cluster.toml --from 1 --for 8h" >&2
        exit 2
        ;;
esac

dir=$1 shards=$2 command=sim
shift 2
case $1 in
    sim | run | test)
        command=$1
        shift
        ;;
esac

if [ -n "${SLURM_ARRAY_TASK_ID-}" ]; then
    # In the place of the shell, so that Slurm's signal reaches it.
    exec quorate "$command" --shard "$SLURM_ARRAY_TASK_ID/$shards" --shared "$dir" \
        --launch "$SLURM_ARRAY_JOB_ID" --jobs "$SLURM_CPUS_PER_TASK" "$@"
fi

mkdir -p "$dir"
# The array waits for earlier ones of this campaign, so that no shard runs twice at once. With
# --dependency=singleton its own shards would wait for each other too, since they share their name.
queued=$(squeue --user="$(id -un)" --noheader --name="quorate-$dir" --format=%F)
earlier=$(sort -u <<<"$queued" | paste -sd : -)
array=$(sbatch --parsable --job-name="quorate-$dir" ${earlier:+"--dependency=afterany:$earlier"} \
    --array="1-$shards" --output="$dir/%a.log" --open-mode=append \
    "$0" "$dir" "$shards" "$command" "$@")
sbatch --job-name="merge-$dir" --dependency="afterany:${array%%;*}" --cpus-per-task=1 \
    --output="$dir/summary.txt" "$0" "$dir" --launch "${array%%;*}" "$command"
echo "The result will be in $dir/summary.txt."
